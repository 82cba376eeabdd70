(ns lockstep.faults.disk
  "A full disk. A node writes its log into space that it has reserved, so the workloads alone would need minutes to make it
  notice. This fault also writes large values, until the node needs another log segment."
  (:require [clojure.string :as str]
            [lockstep.client :as client]
            [lockstep.nodes :as nodes])
  (:import (java.util Random)))

(def ^:private ballast-key "ballast")
(def ^:private value-bytes 4096)

;; A round writes 256 KiB. All rounds write twice as much as the current and the next segment hold.
(def ^:private writes-per-round 64)
(def ^:private writes-at-once 8)
(def ^:private rounds-max 16)

(defn- errors [cluster node] (remove str/blank? (str/split-lines (nodes/on cluster node :disk-errors))))

(defn- write-round
  "Returns whether all writes were answered."
  [client token]
  (let [value (byte-array value-bytes)
        write #(= :OK (:status (client/set-value client ballast-key token value)))]
    (.nextBytes (Random.) value)
    (every? deref (doall (for [_ (range writes-at-once)]
                           (future (every? true? (repeatedly (quot writes-per-round writes-at-once) write))))))))

(defn- write-until-error
  [cluster node known]
  (with-open [client (nodes/connect cluster 5000)]
    (client/open-session client)
    (let [{:keys [status token]} (client/acquire client ballast-key {})]
      (when (= status :OK)
        (loop [round 1]
          (when (and (write-round client token) (< round rounds-max) (= known (count (errors cluster node))))
            ;; The node may have deleted an old segment.
            (nodes/on cluster node :fill)
            (recur (inc round))))))
    (client/close-session client)))

(defn begin
  "Every second time, the disk is that of the leader."
  [{:keys [nodes] :as cluster} _ earlier]
  (when-let [node (or (when (even? (count earlier)) (nodes/leader cluster))
                      (first (shuffle (nodes/in-state cluster nodes "running"))))]
    (let [known (count (errors cluster node))]
      (nodes/on cluster node :fill)
      (write-until-error cluster node known)
      {:node node :known known})))

(defn end
  [cluster {:keys [node known]}]
  (when node
    (let [error (nth (errors cluster node) known nil)]
      (nodes/on cluster node :free)
      {:effects (when error [{:node node :text error}])})))
