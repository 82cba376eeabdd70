(ns lockstep.suite.main
  "The command line: lein run test --workload lock --nemesis partition,kill,pause"
  (:gen-class)
  (:require [clojure.string :as str]
            [jepsen.checker :as checker]
            [jepsen.cli :as cli]
            [jepsen.control :as control]
            [jepsen.generator :as gen]
            [jepsen.os :as os]
            [jepsen.os.debian :as debian]
            [jepsen.tests :as tests]
            [lockstep.suite.checker :as locks]
            [lockstep.suite.client :as client]
            [lockstep.suite.db :as db]
            [lockstep.suite.nemesis :as nemesis]
            [lockstep.suite.remote :as remote]
            [lockstep.workload :as workload]))

;; After the last fault, how long the workload goes on.
(def ^:private recovery-s 15)

(def ^:private remotes
  {:ssh {:remote control/ssh :os debian/os}
   :netns {:remote remote/namespaces :os os/noop}})

(defn- generator
  [{:keys [workload time-limit rate]} faults]
  (let [work (gen/stagger (/ rate) (gen/each-thread (fn [_ context] (workload/script workload (:time context)))))
        keys-until-the-end (workload/all-keys workload (* 1000000000 (+ time-limit (* 4 recovery-s))))]
    (gen/phases (gen/time-limit time-limit (gen/nemesis (:generator faults) work))
                (gen/log "Ending all faults")
                (gen/nemesis (:final-generator faults))
                (gen/time-limit recovery-s (gen/clients work))
                (gen/log "Reading all locks")
                (gen/clients (gen/each-thread {:f :close}))
                (gen/clients (for [key keys-until-the-end] {:f :final :value {:key key}})))))

(defn lockstep-test
  [{:keys [workload faults lockstepd plant late-writes] :as options}]
  (let [db (db/->Cluster)
        faulty (nemesis/nemesis-package options)]
    (merge tests/noop-test
           options
           (remotes (:remote options))
           {:name (str/join " " (cons (name workload) (sort (map name faults))))
            :lockstepd (db/check-file lockstepd "--lockstepd")
            :late-writes (when (= plant :late-writes) (db/check-file late-writes "--late-writes"))
            :db db
            :client (client/client)
            :nemesis (:nemesis faulty)
            :generator (generator options faulty)
            :checker (checker/compose {:locks (locks/all {:calm-ms (* 1000 recovery-s)})
                                       :linearizable (locks/linearizable {})
                                       :effects (locks/effects)
                                       :stats (locks/statistics)
                                       :exceptions (locks/exceptions)
                                       :perf (checker/perf {:nemeses (:perf faulty)})})})))

(defn- names [things] (str/join ", " (sort (map name things))))

(def ^:private options
  [[nil "--workload NAME" (str "What the clients do: " (names (keys workload/workloads)))
    :default :lock
    :parse-fn workload/named
    :validate [some? (str "Must be one of " (names (keys workload/workloads)))]]
   [nil "--nemesis FAULTS" (str "Faults, separated by commas: " (names (keys nemesis/packages)) "; or none")
    :id :faults
    :default #{:partition :kill :pause}
    :parse-fn nemesis/parse-faults
    :validate [some? (str "Must be none, or some of " (names (keys nemesis/packages)))]]
   [nil "--interval SECONDS" "How long a fault lasts, on average"
    :default 5
    :parse-fn parse-double
    :validate [#(and % (pos? %)) "Must be a positive number"]]
   [nil "--rate OPERATIONS" "How many operations per second"
    :default 200
    :parse-fn parse-double
    :validate [#(and % (pos? %)) "Must be a positive number"]]
   [nil "--remote KIND" "ssh, or netns for the hosts of jepsen/namespaces"
    :default :ssh
    :parse-fn keyword
    :validate [remotes "Must be ssh or netns"]]
   [nil "--lockstepd FILE" "The program to test. Jepsen copies it and its libraries to the nodes"
    :default "../build/release/bin/lockstepd"]
   [nil "--io-uring on|off" "The nodes' setting io-uring"
    :default "on"
    :validate [#{"on" "off"} "Must be on or off"]]
   [nil "--clock-rate RATE" "How fast the leader's clock is in the fault clock. Locks are only safe up to 1.001"
    :default 1.001
    :parse-fn parse-double
    :validate [#(and % (< 1 % 1.9)) "Must be a number above 1 and below 1.9"]]
   [nil "--plant FAULT" (str "A test that must fail. tables: each node grants locks by itself. "
                             "late-writes: nodes answer before they write")
    :parse-fn keyword
    :validate [#{:tables :late-writes} "Must be tables or late-writes"]]
   [nil "--late-writes FILE" "The library for --plant late-writes"
    :default "../build/release/tests/jepsen_late_writes.so"]])

(defn- every-test
  "Each workload with each fault, or those that the options name."
  [{:keys [workload faults] :as options}]
  (for [workload (if workload [workload] (keys workload/workloads))
        faults (if (= faults #{}) [#{}] (map hash-set (or faults (keys nemesis/packages))))]
    (lockstep-test (assoc options :workload workload :faults faults))))

(defn -main
  [& arguments]
  (cli/run! (merge (cli/single-test-cmd {:test-fn lockstep-test :opt-spec options :usage (cli/test-usage)})
                   (cli/test-all-cmd {:tests-fn every-test
                                      :opt-spec (cli/without-defaults-for [:workload :nemesis] options)})
                   (cli/serve-cmd))
            arguments))
