(ns lockstep.plants-test
  "The tests that must fail do so, with io_uring and without. hosts.sh runs it."
  (:require [clojure.string :as str]
            [clojure.test :refer [deftest is testing]]
            [lockstep.faults :as faults]
            [lockstep.hosts :as hosts]
            [lockstep.nodes :as nodes]
            [lockstep.recorder :as recorder]))

(defn- uses-io-uring?
  [node]
  (str/includes? (hosts/on-host node "sh" "-c" (str "ls -l /proc/$(cat " nodes/directory "/pid)/fd/ || true")) "io_uring"))

(defn- forbids-io-uring?
  [node]
  (str/includes? (hosts/on-host node "cat" (str nodes/directory "/log")) "event=io_uring_unavailable"))

(defn- objections
  "The checkers that have found an error so far."
  [run]
  (set (for [[checker {:keys [valid?]}] (recorder/verdicts run) :when (not valid?)] checker)))

(defn- must-notice
  "Calls (provoke cluster run) until one of the checkers objects, at most `tries` times."
  [{:keys [options workload checkers tries provoke]}]
  (doseq [io-uring ["on" "off"]]
    (testing (str "io-uring " io-uring)
      (hosts/with-cluster 3 (assoc options :io-uring io-uring)
        (fn [cluster]
          (if (forbids-io-uring? "n1")
            (println "this machine forbids io_uring")
            (is (= (= io-uring "on") (uses-io-uring? "n1"))))
          (hosts/with-workers cluster (repeat 6 workload)
            (fn [run]
              (let [noticed (some (fn [attempt]
                                    (provoke cluster run)
                                    (let [found (objections run)]
                                      (println options "io-uring" io-uring "attempt" (inc attempt) found)
                                      (some checkers found)))
                                  (range tries))]
                (is noticed)))))))))

(deftest nodes-that-grant-locks-by-themselves-are-noticed
  (must-notice {:options {:plant :tables} :workload :counter :checkers #{:exclusion} :tries 10
                :provoke (fn [_ run] (recorder/await-grants run 50))}))

(defn- blackout
  [cluster]
  (let [tracker (faults/tracker)]
    (is (seq (faults/begin tracker cluster :blackout nil)))
    (faults/end tracker cluster :blackout)))

(deftest a-young-cluster-with-late-writes-starts-again
  (hosts/with-cluster 1 {:plant :late-writes}
    (fn [cluster]
      (blackout cluster)
      (is (= :OK (:status (nodes/await-leader cluster "n1")))))))

(deftest nodes-that-answer-before-they-write-are-noticed
  (must-notice {:options {:plant :late-writes} :workload :lock :checkers #{:exclusion :fences :ghosts :reads :leases} :tries 5
                :provoke (fn [cluster run]
                           (recorder/await-grants run 200)
                           (blackout cluster)
                           (recorder/await-grants run 20))}))

(deftest a-leader-with-a-fast-clock-is-noticed
  (must-notice {:options {:clock-rate 1.5} :workload :session :checkers #{:leases} :tries 5
                :provoke (fn [cluster _]
                           ;; Without an effect, the machine was too loaded for this attempt.
                           (when-let [[{:keys [node clock]}] (seq (faults/begin (faults/tracker) cluster :clock nil))]
                             (is (= :fast clock))
                             (is (= "x1.5" (nodes/on cluster node :rate)))))}))
