(ns lockstep.hosts
  "Clusters on the hosts of jepsen/namespaces, without Jepsen. hosts.sh makes the hosts, and names the programs."
  (:require [clojure.java.shell :as shell]
            [clojure.string :as str]
            [lockstep.nodes :as nodes]
            [lockstep.recorder :as recorder]))

;; Between two rounds of a worker. Without it, most of a test's time goes into judging.
(def ^:private rest-ms 20)

(defn on-host
  [host & command]
  (let [pid (str/trim (slurp (str (System/getenv "LOCKSTEP_HOSTS") "/" host)))
        {:keys [exit out err]} (apply shell/sh "nsenter" "--all" "--target" pid command)]
    (when-not (zero? exit)
      (throw (ex-info (str host ": " (str/join " " command) ": " out err) {})))
    out))

(defn- install
  [cluster host]
  (on-host host "mkdir" "-p" (str nodes/directory "/lib"))
  (on-host host "cp" (System/getenv "LOCKSTEPD") (str (System/getenv "LOCKSTEP_SOURCE_DIR") "/jepsen/resources/node.sh")
           nodes/directory)
  (on-host host "cp" (System/getenv "LATE_WRITES") nodes/late-writes)
  (nodes/set-up cluster host)
  (nodes/await-leader cluster host))

(defn with-cluster
  "Calls f with a new cluster of `size` nodes. `options` are those of lockstep.nodes."
  [size options f]
  (let [hosts (mapv #(str "n" (inc %)) (range size))
        cluster (merge {:nodes hosts
                        :address #(str "10.7.0." (subs % 1))
                        :run (fn [host arguments] (apply on-host host (str nodes/directory "/node.sh") arguments))
                        :clock-rate 1.001}
                       options)]
    (try
      (run! deref (mapv #(future (install cluster %)) hosts))
      (f cluster)
      (finally
        (nodes/on-each cluster hosts :remove)))))

(defn with-workers
  "Calls f with a run of the recorder, which has a worker for each name of a workload. Returns the run when they have ended."
  [cluster names f]
  (let [working (atom true)
        run (recorder/start (map #(nodes/route cluster %) (:nodes cluster)) names
                            (fn [_] (Thread/sleep (long rest-ms)) @working))]
    (try
      (f run)
      (finally
        (reset! working false)
        (run! deref (:workers run))))
    run))
