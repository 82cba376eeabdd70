(ns lockstep.effects-test
  "A run is valid only with evidence for each chosen fault, and for the relay."
  (:require [clojure.test :refer [deftest is]]
            [lockstep.checker.effects :as effects]
            [lockstep.faults :as faults]
            [lockstep.nodes :as nodes]))

(def ^:private kinds #{:partition :kill :pause :clock :packet :disk :blackout})
(def ^:private relayed-grant {:process 1 :type :ok :f :acquire :relayed true})

(defn- nemesis [fault effect?] {:process :nemesis :type :info :f fault :effects (when effect? [{:fault fault :text "seen"}])})

(deftest each-chosen-fault-needs-an-effect-of-its-own
  (is (true? (:valid? (effects/check {:faults kinds} (map #(nemesis % true) kinds)))))
  (doseq [idle kinds
          :let [{:keys [valid? errors]} (effects/check {:faults kinds} (map #(nemesis % (not= % idle)) kinds))]]
    (is (= :unknown valid?))
    (is (= [(name idle)] (map #(second (re-find #"the fault (\w+) had no effect" %)) errors)))))

(deftest a-fault-that-never-began-had-no-effect
  (is (= :unknown (:valid? (effects/check {:faults #{:kill}} []))))
  (is (true? (:valid? (effects/check {:faults #{}} [])))))

(deftest the-relay-needs-a-grant
  (is (true? (:valid? (effects/check {:relay true} [relayed-grant]))))
  (doseq [op [(dissoc relayed-grant :relayed) (assoc relayed-grant :f :status)]]
    (is (= :unknown (:valid? (effects/check {:relay true} [op]))))))

(deftest the-clients-of-every-second-node-use-the-relay-if-there-are-followers
  (let [cluster {:nodes ["a" "b" "c"] :address identity}]
    (is (= [false true false] (map #(:relay (nodes/route cluster %)) (:nodes cluster))))
    (is (= ["b:7400" "c:7400" "a:7400"] (:endpoints (nodes/route cluster "b"))))
    (is (= {:endpoints ["b:7400"] :relay false} (nodes/route (assoc cluster :plant :tables) "b")))
    (is (not (nodes/relay? (assoc cluster :nodes ["a"]))))))

(defn- packet-effects
  "With a kernel whose queue of netem has these settings and counters."
  [settings sent dropped]
  (let [queues (str "qdisc prio 1: dev eth0 root refcnt 3 bands 4\n"
                    " Sent 9000 bytes 90 pkt (dropped 7, overlimits 0 requeues 0)\n backlog 0b 0p requeues 0\n"
                    "qdisc netem 40: dev eth0 parent 1:4 limit 1000 " settings "\n"
                    " Sent 800 bytes " sent " pkt (dropped " dropped ", overlimits 0 requeues 0)\n backlog 0b 0p requeues 0\n")
        shaped (atom false)
        cluster {:nodes ["a"] :run (fn [_ _] (if @shaped queues ""))}
        tracker (faults/tracker)]
    (faults/begin tracker cluster :packet #(reset! shaped %))
    (let [effects (faults/end tracker cluster :packet)]
      (is (not @shaped))
      (map :text effects))))

(deftest only-packets-that-netem-has-delayed-or-dropped-count
  (is (= ["8 packets were delayed or dropped"] (packet-effects "delay 50ms  10ms 25%" 8 0)))
  (is (= ["2 packets were delayed or dropped"] (packet-effects "loss 20% 75%" 8 2)))
  (is (empty? (packet-effects "delay 50ms  10ms 25%" 0 0)))
  (is (empty? (packet-effects "loss 20% 75%" 8 0))))
