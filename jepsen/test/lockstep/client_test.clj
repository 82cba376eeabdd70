(ns lockstep.client-test
  "The client against a real cluster. cluster.sh starts it, and names it in the environment."
  (:require [clojure.java.shell :as shell]
            [clojure.string :as str]
            [clojure.test :refer [deftest is]]
            [lockstep.client :as client])
  (:import (java.net InetAddress ServerSocket)))

(def endpoints (str/split (System/getenv "LOCKSTEP_ENDPOINTS") #","))

(defn local-cluster
  "Runs deploy/local-cluster on the cluster of this test, and returns what it prints."
  [& arguments]
  (let [{:keys [exit out err]} (apply shell/sh (str (System/getenv "LOCKSTEP_SOURCE_DIR") "/deploy/local-cluster")
                                      (concat arguments ["--dir" (System/getenv "CLUSTER_DIR")
                                                         "--bin" (System/getenv "CLUSTER_BIN")]))]
    (is (zero? exit) err)
    (str/trim out)))

(defn- connect
  [owner & {:as options}]
  (doto (client/client (merge {:endpoints endpoints :owner owner :ttl-ms 5000 :timeout-ms 20000} options))
    client/open-session))

(defn- wait-until
  "Asks again and again until there is an answer."
  [what ask]
  (let [end (+ (System/nanoTime) 20000000000)]
    (loop []
      (or (ask)
          (if (< (System/nanoTime) end)
            (recur)
            (throw (ex-info (str what " did not happen in time") {})))))))

(defn- waiters [client key] (:waiters-count (client/lock-state client key)))

(deftest one-holds-the-lock-and-the-other-waits-for-it
  (with-open [a (connect "a"), b (connect "b")]
    (let [first-grant (client/acquire a "hand-over" {:value (.getBytes "by a")})
          refused (client/acquire b "hand-over" {})
          waiting (future (client/acquire b "hand-over" {:wait-ms 20000}))]
      (is (= :OK (:status first-grant)))
      (is (= [:HELD "a" (:token first-grant)] ((juxt :status :owner :token) refused)))
      (is (< (System/nanoTime) (client/held-until a first-grant)))
      (wait-until "the wait" #(= 1 (waiters a "hand-over")))
      (is (= :OK (:status (client/check-fence b "hand-over" (:fence first-grant)))))
      (is (= :OK (:status (client/release a "hand-over" (:token first-grant)))))
      (is (= :OK (:status @waiting)))
      (is (> (:fence @waiting) (:fence first-grant)))
      (is (= :STALE_FENCE (:status (client/check-fence a "hand-over" (:fence first-grant)))))
      (is (= :NOT_HELD (:status (client/release a "hand-over" (:token first-grant)))))
      (is (= "by a" (String. ^bytes (:value (client/lock-state a "hand-over"))))))))

(deftest a-call-is-not-sent-when-the-session-has-just-ended
  (with-open [a (connect "a")]
    (let [answer (promise)
          caller (Thread. #(deliver answer (client/release a "ended" 1)))]
      (client/while-stopped a (fn []
                                (.start caller)
                                (wait-until "the call" #(= Thread$State/BLOCKED (.getState caller)))
                                (swap! (:state a) dissoc :session)))
      (is (= :SESSION_EXPIRED (:status @answer))))))

(deftest a-wait-without-an-answer-in-time-is-cancelled
  (with-open [a (connect "a"), b (connect "b")]
    (is (= :OK (:status (client/acquire a "cancelled" {}))))
    (is (#{:UNKNOWN :CANCELLED :TIMED_OUT}
         (:status (client/acquire (assoc-in b [:options :timeout-ms] 0) "cancelled" {:wait-ms 1}))))
    (wait-until "the end of the wait" #(= 0 (waiters a "cancelled")))))

(deftest a-wait-and-a-session-survive-the-death-of-the-leader
  (with-open [a (connect "a"), b (connect "b")]
    (let [grant (client/acquire a "failover" {})
          waiting (future (client/acquire b "failover" {:wait-ms 20000}))]
      (wait-until "the wait" #(= 1 (waiters a "failover")))
      (let [leader (local-cluster "leader")]
        (local-cluster "kill" leader)
        (is (= :OK (:status (client/release a "failover" (:token grant)))))
        (is (= :OK (:status @waiting)))
        (is (= (client/session-id b) (:session-id @waiting)))
        (local-cluster "restart" leader)))))

(deftest a-client-with-relay-stays-with-followers
  (with-open [a (connect "a"), b (connect "b" :relay true)]
    (let [follows? (fn [] (let [{:keys [node-id leader-id]} (client/node-status b)] (not= node-id leader-id)))
          grant (client/acquire a "relay" {})
          waiting (future (client/acquire b "relay" {:wait-ms 20000}))]
      (wait-until "the wait" #(= 1 (waiters a "relay")))
      (is (follows?))
      (wait-until "a transfer to the client's node"
                  (let [{:keys [node-id]} (client/node-status b)]
                    #(do (client/transfer a node-id)
                         (= node-id (:node-id (client/node-status a))))))
      (is (= [:OK nil] ((juxt :status :relayed) (client/release a "relay" (:token grant)))))
      (is (= [:OK true] ((juxt :status :relayed) @waiting)))
      (wait-until "the move to a follower" follows?))))

(deftest a-session-is-renewed-and-ends-with-its-client
  (with-open [b (connect "b")]
    (let [a (connect "a" :ttl-ms 1000)
          grant (client/acquire a "renewed" {})
          deadline (client/held-until a grant)]
      (wait-until "a renewal" #(< deadline (client/held-until a grant)))
      (.close a)
      (is (= :OK (:status (client/acquire b "renewed" {:wait-ms 20000})))))))

(deftest a-closed-session-frees-its-locks
  (with-open [a (connect "a"), b (connect "b")]
    (let [grant (client/acquire a "closed" {:ttl-ms 3000})]
      (is (= :OK (:status (client/extend-lease a "closed" (:token grant) 4000))))
      (is (= :OK (:status (client/close-session a))))
      (is (nil? (client/held-until a grant)))
      (is (= :SESSION_EXPIRED (:status (client/release a "closed" (:token grant)))))
      (is (= :OK (:status (client/acquire b "closed" {})))))))

(deftest permits-are-shared-up-to-their-limit
  (with-open [a (connect "a"), b (connect "b")]
    (let [two-of-three #(client/acquire % "permits" {:mode :permits :permits 2 :limit 3})]
      (is (= :OK (:status (two-of-three a))))
      (is (= :HELD (:status (two-of-three b))))
      (is (= :LIMIT_MISMATCH (:status (client/acquire b "permits" {:mode :permits :permits 1 :limit 4}))))
      (is (= :OK (:status (client/acquire b "permits" {:mode :permits :permits 1 :limit 3})))))))

(deftest a-long-answer-is-compressed
  (with-open [a (connect "a")]
    (let [grant (client/acquire a "long" {})]
      (is (= :OK (:status (client/set-value a "long" (:token grant) (byte-array 4096 (byte 7))))))
      (is (= (repeat 4096 7) (seq (:value (client/lock-state a "long"))))))))

(deftest without-a-node-a-call-ends-in-time
  (with-open [nobody (ServerSocket. 0 1 (InetAddress/getLoopbackAddress))
              a (client/client {:endpoints [(str "127.0.0.1:" (.getLocalPort nobody))] :timeout-ms 300})]
    (is (= :UNREACHABLE (:status (client/open-session a))))
    (is (= :SESSION_EXPIRED (:status (client/acquire a "nobody" {}))))))

(deftest a-wrong-endpoint-is-named
  (with-open [a (client/client {:endpoints ["localhost"] :timeout-ms 100})]
    (is (str/includes? (:detail (client/open-session a)) "\"localhost\" is no endpoint"))))
