(ns lockstep.suite.checker
  "The checkers and the model as Jepsen and Knossos use them."
  (:require [jepsen.checker :as checker]
            [knossos.model :as knossos]
            [knossos.wgl :as wgl]
            [lockstep.checker.effects :as effects]
            [lockstep.grants :as grants]
            [lockstep.history :as history]
            [lockstep.judge :as judge]
            [lockstep.model :as model]
            [lockstep.nodes :as nodes])
  (:import (knossos.model Model)))

;; For each key.
(def ^:private search-ms 60000)

(defn- events [history] (history/from-jepsen (map #(into {} %) history)))

(defn all
  "All checkers of lockstep.judge. The number beside a verdict says how much there was to check."
  [options]
  (reify checker/Checker
    (check [_ _ history _]
      (let [verdicts (judge/judge options (events history))]
        (assoc verdicts :valid? (judge/valid? verdicts))))))

(defn effects
  "Each chosen fault had an effect, and followers relayed."
  []
  (reify checker/Checker
    (check [_ test history _]
      (effects/check {:faults (:faults test) :relay (nodes/relay? test)} history))))

(defn statistics
  "Jepsen's numbers. It calls a test invalid if one kind of operation never succeeds. Here, some must not."
  []
  (reify checker/Checker
    (check [_ test history options]
      (assoc (checker/check (checker/stats) test history options) :valid? true))))

(defn exceptions
  "Jepsen only lists the exceptions of clients. After one of this suite, nobody knows whether the test was valid."
  []
  (reify checker/Checker
    (check [_ test history options]
      (let [result (checker/check (checker/unhandled-exceptions) test history options)]
        (assoc result :valid? (if (seq (:exceptions result)) :unknown true))))))

(defrecord Lock [state]
  Model
  (step [_ op]
    (let [state (model/step state op)]
      (if (string? state)
        (knossos/inconsistent state)
        (->Lock state)))))

(defn- search
  "Knossos on the history of one key."
  [history]
  (select-keys (wgl/analysis (->Lock model/free) history {:time-limit search-ms}) [:valid? :op :cause]))

(defn linearizable
  "Each key that was only locked exclusively is a linearizable lock with rising fences."
  [options]
  (reify checker/Checker
    (check [_ _ history _]
      (let [{:keys [operations]} (history/operations (events history))
            results (update-vals (model/histories (merge grants/defaults options) operations) search)]
        {:valid? (checker/merge-valid (map :valid? (vals results)))
         :keys (count results)
         :not-valid (into {} (remove #(true? (:valid? (val %))) results))}))))
