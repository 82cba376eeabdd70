(ns lockstep.hosts-test
  "The suite's faults on the hosts of jepsen/namespaces, and the evidence of their effects. hosts.sh runs it.

  To try more than CI does, name faults in HOSTS_FAULTS, such as \"kill kill pause\". Each lasts until HOSTS_GRANTS locks were
  taken, 20 by default. HOSTS_HISTORY names a file for the history."
  (:require [clojure.string :as str]
            [clojure.test :refer [deftest is testing]]
            [lockstep.checker.effects :as effects]
            [lockstep.faults :as faults]
            [lockstep.hosts :as hosts]
            [lockstep.nodes :as nodes]
            [lockstep.recorder :as recorder]
            [lockstep.workload :as workload]))

;; The disk of the leader and any disk, and all four clocks. The kernel may have no netem for the fault packet.
(def ^:private chosen
  (map keyword (str/split (or (System/getenv "HOSTS_FAULTS") "kill pause partition blackout disk disk clock clock clock clock")
                          #" ")))

(defn- await-grants [run] (recorder/await-grants run (parse-long (or (System/getenv "HOSTS_GRANTS") "20"))))

(defn- target
  "A partition makes a node deaf."
  [{:keys [nodes]} kind]
  (let [[node & others] (shuffle nodes)]
    (if (= kind :partition) {node others} [node])))

(defn- inflict
  "Begins a fault, lets the workers go on, and ends it. Returns its effects."
  [tracker cluster run kind]
  (let [begun (faults/begin tracker cluster kind (target cluster kind))
        _ (when-not (= kind :blackout) (await-grants run))
        effects (into begun (faults/end tracker cluster kind))]
    (println kind (pr-str effects))
    (recorder/report run kind effects)
    (await-grants run)
    effects))

(defn- inflict-until-effect
  "On a loaded machine, a leader may lose its place while a fault needs it."
  [tracker cluster run kind]
  (some (fn [_] (seq (inflict tracker cluster run kind))) (range 3)))

(deftest all-workloads-are-valid-under-faults-that-have-an-effect
  (hosts/with-cluster 5 {:faults (set chosen)}
    (fn [cluster]
      (let [tracker (faults/tracker)
            run (hosts/with-workers cluster (mapcat #(repeat 2 %) (keys workload/workloads))
                  (fn [run]
                    (await-grants run)
                    (doseq [kind chosen]
                      (is (inflict-until-effect tracker cluster run kind) kind))))]
        (recorder/read-all run (keys workload/workloads))
        (when-let [path (System/getenv "HOSTS_HISTORY")]
          (spit path (str/join "\n" (map pr-str (recorder/history run)))))
        (is (= [] (:errors (effects/check {:faults (set chosen) :relay true} @(:events run)))))
        (is (= (:nodes cluster) (nodes/in-state cluster (:nodes cluster) "running")))
        (doseq [[checker {:keys [errors checked]}] (recorder/verdicts run)]
          (println checker checked)
          (testing checker
            (is (= [] errors))
            (is (pos? checked))))))))

(defn- without
  "A cluster on which these commands of node.sh do nothing."
  [{:keys [run] :as cluster} commands]
  (assoc cluster :run (fn [node arguments] (if (commands (first arguments)) "" (run node arguments)))))

(deftest a-fault-that-does-nothing-shows-no-effect
  (hosts/with-cluster 3 {:faults #{:disk}}
    (fn [cluster]
      (let [harmless (without cluster #{"kill" "pause" "cut" "fill" "free" "clock"})
            effects (fn [tracker kind]
                      (into (faults/begin tracker harmless kind (target cluster kind)) (faults/end tracker harmless kind)))]
        (doseq [[kind found] (doall (for [kind [:kill :pause :partition :blackout :disk]]
                                      [kind (future (effects (faults/tracker) kind))]))]
          (is (= [] @found) kind))
        (is (= [] (effects (faults/tracker) :clock)) "a rate")
        (is (= [] (effects (atom {:clock {:effects [{:clock :fast}]}}) :clock)) "a jump")
        (let [pretends (assoc harmless :clock-rate 1.5
                              :run (fn [node arguments] (if (= ["rate"] arguments) "x1.5" ((:run harmless) node arguments))))]
          (is (= [] (faults/begin (faults/tracker) pretends :clock nil)) "a rate that the node's clock does not follow")))
      (testing "a node that is dead already"
        (let [kill #(faults/begin (faults/tracker) cluster :kill ["n1"])]
          (is (= [["n1"] []] [(map :node (kill)) (kill)])))))))
