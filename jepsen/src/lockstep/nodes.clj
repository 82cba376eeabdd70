(ns lockstep.nodes
  "The nodes of a test, with Jepsen or without. A cluster is a map:

    :nodes       their names. A node's id is its position, from 1
    :address     (fn [node]), its IP address
    :run         (fn [node arguments]) runs resources/node.sh there, and returns what it prints
    :faults, :plant, :io-uring, :clock-rate   the options of the same names"
  (:require [clojure.string :as str]
            [lockstep.client :as client])
  (:import (java.io Closeable)))

(def directory "/opt/lockstep")

(def late-writes
  "Where a node expects the library of plants/late_writes.c."
  (str directory "/lib/late_writes.so"))

(defn on
  "Runs node.sh on a node."
  [{:keys [run]} node & arguments]
  (str/trim (run node (map #(if (keyword? %) (name %) (str %)) arguments))))

(defn on-each
  "Runs node.sh on all these nodes at once: {node what it prints}."
  [cluster nodes & arguments]
  (update-vals (into {} (for [node nodes] [node (future (apply on cluster node arguments))])) deref))

(defn in-state
  "Those of the nodes that are \"running\", \"stopped\" or \"absent\"."
  [cluster nodes state]
  (let [states (on-each cluster nodes :state)]
    (filterv #(= state (states %)) nodes)))

(defn- members
  "The nodes that form a cluster with this one: all, or none but itself to see that the tests notice it."
  [{:keys [nodes plant]} node]
  (if (= plant :tables) [node] nodes))

(defn- position [nodes node] (count (take-while #(not= node %) nodes)))
(defn- endpoints [{:keys [address]} nodes] (map #(str (address %) ":7400") nodes))

(defn set-up
  "Configures and starts a node. Its directory has lockstepd and node.sh, and the library of a plant."
  [{:keys [address faults plant io-uring] :as cluster} node]
  (let [members (members cluster node)]
    (apply on cluster node :configure (inc (position members node)) (map address members)))
  (on cluster node :option (str "--io-uring=" (or io-uring "on")))
  (when (= plant :late-writes)
    (on cluster node :preload late-writes))
  (when (contains? faults :packet)
    (on cluster node :netem))
  (when (contains? faults :disk)
    (on cluster node :small-disk))
  (on cluster node :start))

(defn relay?
  "Whether the cluster has followers, which can relay."
  [{:keys [nodes] :as cluster}]
  (some? (next (members cluster (first nodes)))))

(defn route
  "The options of the clients that belong to a node. They try it first. Those of every second node stay with followers."
  [{:keys [nodes] :as cluster} node]
  (let [[before after] (split-with #(not= node %) (members cluster node))]
    {:endpoints (endpoints cluster (concat after before))
     :relay (and (relay? cluster) (odd? (position nodes node)))}))

(defn connect
  "A client that follows the leader."
  ^Closeable [{:keys [nodes] :as cluster} timeout-ms]
  (client/client {:endpoints (endpoints cluster nodes) :owner "nemesis" :timeout-ms timeout-ms}))

(defn await-leader
  [cluster node]
  (with-open [client (connect (assoc cluster :nodes [node]) 60000)]
    (let [{:keys [status detail]} (client/open-session client)]
      (when (not= status :OK)
        (throw (ex-info (str node " has no leader after a minute: " detail) {})))
      (client/close-session client))))

(defn leader-status
  "The status of the node that leads, with its name in :node. nil if none answers."
  [{:keys [nodes]} client]
  (let [{:keys [status node-id leader-id] :as answer} (client/node-status client)]
    (when (and (= status :OK) (= node-id leader-id))
      (assoc answer :node (nth nodes (dec node-id))))))

(defn leader
  [cluster]
  (with-open [client (connect cluster 2000)]
    (:node (leader-status cluster client))))

(defn make-leader
  "Transfers the leadership to a node. Returns false if it does not lead within ten seconds."
  [{:keys [nodes] :as cluster} client node]
  (let [end (+ (System/nanoTime) 10000000000)]
    (loop []
      (cond
        (= node (:node (leader-status cluster client))) true
        (> (System/nanoTime) end) false
        :else (do (client/transfer client (inc (position nodes node)))
                  (Thread/sleep 100)
                  (recur))))))
