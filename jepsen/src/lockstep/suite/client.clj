(ns lockstep.suite.client
  "A worker as a client of Jepsen. After an unknown outcome, Jepsen closes it: then its session ends with its lease."
  (:require [jepsen.client :as jepsen]
            [lockstep.nodes :as nodes]
            [lockstep.suite.db :as db]
            [lockstep.worker :as worker]
            [lockstep.workload :as workload])
  (:import (java.io Closeable)))

(defrecord Client [worker storage]
  jepsen/Client
  (open! [this test node]
    (assoc this :worker (worker/worker (assoc (nodes/route (db/cluster test) node)
                                              :ttl-ms workload/ttl-ms
                                              :timeout-ms 5000
                                              :storage storage))))
  (setup! [_ _])
  (invoke! [_ _ op] (worker/invoke worker op))
  (teardown! [_ _])
  (close! [_ _] (.close ^Closeable worker)))

(defn client [] (->Client nil (atom {})))
