(ns lockstep.suite.nemesis
  "The faults of lockstep.faults as packages of Jepsen: a nemesis, its operations, and those that end the fault. Jepsen
  chooses the times, the nodes and the shapes of partitions."
  (:require [clojure.string :as str]
            [jepsen.generator :as gen]
            [jepsen.nemesis :as nemesis]
            [jepsen.nemesis.combined :as combined]
            [jepsen.net :as net]
            [lockstep.faults :as faults]
            [lockstep.suite.db :as db]))

(defn- some-nodes
  [{:keys [db] :as test}]
  (vec (combined/db-nodes test db (rand-nth (combined/node-specs db)))))

(defn- grudge
  "Beside Jepsen's own: a node in the middle of two halves, and a node that is heard but does not hear."
  [{:keys [db nodes] :as test}]
  (let [[deaf & others] (shuffle nodes)]
    (combined/grudge test db (rand-nth [:one :majority :majorities-ring :primaries (nemesis/bridge (shuffle nodes))
                                        {deaf (set others)}]))))

(defn- shaper
  [{:keys [db net] :as test}]
  (let [targets (combined/db-nodes test db (rand-nth [:one :all]))
        behavior (rand-nth [{:delay {}} {:loss {}}])]
    (fn [on] (net/shape! net test (when on targets) (when on behavior)))))

(def packages
  "The names of the operations that begin and end a fault, its colour in the plots, and what chooses its target."
  {:partition {:begin :start-partition :end :stop-partition :color "#E9DCA0" :choose grudge}
   :kill {:begin :kill :end :start :color "#E9A4A0" :choose some-nodes}
   :pause {:begin :pause :end :resume :color "#A0B1E9" :choose some-nodes}
   :packet {:begin :start-packet :end :stop-packet :color "#C9A0E9" :choose shaper}
   :clock {:begin :clock :end :reset-clock :color "#A0E9E3"}
   :disk {:begin :fill-disk :end :free-disk :color "#D1E8A0"}
   ;; A kill seldom means all nodes. Only then nobody remembers what was acknowledged but not written.
   :blackout {:begin :kill-all :end :start-all :color "#B0B0B0"}})

(defn- fault-nemesis
  [kind {:keys [begin end choose]}]
  (let [tracker (faults/tracker)]
    (reify
      nemesis/Reflection
      (fs [_] #{begin end})

      nemesis/Nemesis
      (setup! [this _] this)
      (invoke! [_ test {:keys [f] :as op}]
        (if (= f begin)
          (let [target (when choose (choose test))]
            (assoc op
                   :value (when (coll? target) target)
                   :effects (faults/begin tracker (db/cluster test) kind target)))
          (assoc op :effects (faults/end tracker (db/cluster test) kind))))
      (teardown! [_ test] (faults/end tracker (db/cluster test) kind)))))

(defn- package
  "Begins and ends a fault in turn."
  [interval kind]
  (let [{:keys [begin end color] :as fault} (packages kind)
        op (fn [f] {:type :info :f f :value nil})]
    {:nemesis (fault-nemesis kind fault)
     :generator (gen/stagger interval (gen/flip-flop (gen/repeat (op begin)) (gen/repeat (op end))))
     :final-generator (op end)
     :perf #{{:name (name kind) :start #{begin} :stop #{end} :color color}}}))

(defn parse-faults
  "The faults of a list such as \"partition,kill\"; nil if one is unknown."
  [text]
  (let [names (remove #{"" "none"} (map (comp str/lower-case str/trim) (str/split text #",")))
        faults (set (map keyword names))]
    (when (every? packages faults)
      faults)))

(defn nemesis-package
  "All faults together. Options: :faults, and :interval in seconds."
  [{:keys [faults interval]}]
  (combined/compose-packages (map #(package interval %) faults)))
