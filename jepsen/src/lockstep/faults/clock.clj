(ns lockstep.faults.clock
  "A wrong clock. Only the leader's clock counts leases, so the node with the wrong clock gets the leadership."
  (:require [lockstep.nodes :as nodes]
            [lockstep.workload :as workload]))

;; The fast clock is the dangerous one. No other has its turn until this one has had an effect.
(def ^:private clocks [:fast :forward :slow :backward])

(def ^:private jumps-s {:forward 86400 :backward -3600})

;; A node reads its clock once per turn of its loop, so its answer may have a time from before the request.
(def ^:private turn-ms 200)

;; With slower answers, a measurement cannot tell a fast clock from a right one.
(def ^:private uncertainty-max-ms 1000)

(defn- now-ms [] (/ (System/nanoTime) 1e6))

(defn- sample
  [cluster client]
  (let [asked (now-ms)]
    (some-> (nodes/leader-status cluster client) (assoc :asked asked :answered (now-ms)))))

(defn- lead-for-a-lease
  "Makes the node the leader, calls `then`, and waits for a lease. If it has led all that time, returns how many
  milliseconds have passed: :counted by the node, and at :least and at :most in truth."
  [cluster node then]
  (with-open [client (nodes/connect cluster 2000)]
    (when (nodes/make-leader cluster client node)
      (let [before (sample cluster client)
            _ (then)
            _ (Thread/sleep (long workload/ttl-ms))
            after (sample cluster client)]
        (when (and (= node (:node before) (:node after)) (= (:term before) (:term after)))
          {:counted (- (:uptime-ms after) (:uptime-ms before))
           :least (- (:asked after) (:answered before) turn-ms)
           :most (+ (- (:answered after) (:asked before)) turn-ms)})))))

(defn- change-rate
  "A lease is too short to measure a thousandth. So the process must also have the rate in its settings."
  [cluster node rate]
  (let [argument (str "x" rate)]
    (nodes/on cluster node :clock argument)
    (when-let [{:keys [counted least most]} (lead-for-a-lease cluster node (constantly nil))]
      (when (and (= argument (nodes/on cluster node :rate))
                 (< (- most least) uncertainty-max-ms)
                 (<= (* rate least) counted (* rate most)))
        (format "it led with clocks at %s, and counted %d ms in %.0f ms" argument counted (/ (+ least most) 2))))))

(defn- jump
  [cluster node seconds]
  (nodes/on cluster node :clock "+0")
  (when (lead-for-a-lease cluster node #(nodes/on cluster node :clock (format "%+d" seconds)))
    (when-let [ahead (parse-long (nodes/on cluster node :ahead))]
      (when (< (abs (- ahead seconds)) 60)
        (format "it led while its time of day jumped by %+d s" ahead)))))

(defn begin
  [{:keys [nodes clock-rate] :as cluster} _ earlier]
  (when-let [node (first (shuffle (nodes/in-state cluster nodes "running")))]
    (let [clock (clocks (mod (count earlier) (count clocks)))
          text (case clock
                 :fast (change-rate cluster node clock-rate)
                 :slow (change-rate cluster node (- 2 (bigdec clock-rate)))
                 (jump cluster node (jumps-s clock)))]
      {:node node :effects (when text [{:node node :clock clock :text text}])})))

(defn end
  [cluster {:keys [node]}]
  (when node
    (nodes/on cluster node :clock :right)
    nil))
