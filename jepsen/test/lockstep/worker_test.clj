(ns lockstep.worker-test
  "Workers on the real nodes that cluster.sh has started. The checkers judge what they write down."
  (:require [clojure.string :as str]
            [clojure.test :refer [deftest is testing]]
            [lockstep.client :as client]
            [lockstep.client-test :as cluster]
            [lockstep.recorder :as recorder]
            [lockstep.worker :as worker]
            [lockstep.workload :as workload])
  (:import (java.io Closeable)))

(deftest all-workloads-are-valid-while-the-leader-is-killed
  (let [working (atom true)
        {:keys [events workers] :as run}
        (recorder/start [{:endpoints cluster/endpoints} {:endpoints cluster/endpoints :relay true}]
                        (mapcat #(repeat 3 %) (keys workload/workloads)) #(or @working (< % 5)))
        leader (cluster/local-cluster "leader")]
    (cluster/local-cluster "kill" leader)
    (recorder/report run :start)
    (recorder/await-grants run 20)
    (reset! working false)
    (run! deref workers)
    (cluster/local-cluster "restart" leader)
    (recorder/read-all run (keys workload/workloads))
    (doseq [[checker {:keys [errors checked]}] (recorder/verdicts run)]
      (testing checker
        (is (= [] errors))
        (is (pos? checked))))
    (doseq [name (keys workload/workloads)]
      (is (some #(and (= [:ok :acquire] [(:type %) (:f %)]) (str/starts-with? (-> % :value :key) (clojure.core/name name)))
                @events)
          name))))

(deftest the-storage-rejects-a-worker-that-was-stopped-for-longer-than-its-lease
  (let [storage (atom {})
        new-worker #(worker/worker {:endpoints cluster/endpoints :ttl-ms 500 :timeout-ms 20000 :storage storage})]
    (with-open [^Closeable stopped (new-worker), ^Closeable next (new-worker)]
      (let [completion (fn [worker f & {:as value}]
                         (let [{:keys [type value]} (worker/invoke worker {:f f :time 0 :value (assoc value :key "stopped")})]
                           [type (:error value)]))
            acquire #(completion % :acquire :mode :exclusive :wait-ms 20000)
            increment #(completion % :increment :guard :fence :pause-ms 0)]
        (is (= [:ok nil] (acquire stopped)))
        (is (= [[:ok nil] [:ok nil]] (client/while-stopped (:client stopped) #(vector (acquire next) (increment next)))))
        (is (= [:fail :STALE_FENCE] (increment stopped)))))))

(deftest two-tables-behind-one-address-are-noticed
  (let [strangers (map #(hash-map :endpoints [%]) (str/split (System/getenv "STRANGERS") #","))
        run (recorder/start strangers (repeat 6 :counter) #(< % 20))]
    (run! deref (:workers run))
    (let [verdicts (recorder/verdicts run)]
      (is (not (:valid? (:exclusion verdicts))))
      (is (not (:valid? (:updates verdicts)))))))
