(ns lockstep.client
  "A client of Lockstep for tests, written from docs/protocol.md. It uses the JDK alone.

  A client has one session. Its thread finds the leader, sends unanswered requests again, and renews the session. Callers
  write their requests themselves, and wait for the answer. With the option :relay, the thread avoids the leader and stays
  with a follower, which relays. An answer that came this way has :relayed.

  A call returns a map with :status, a keyword of the page's table, or :UNREACHABLE (no node got the request, so it has no
  effect) or :UNKNOWN (no answer in time). After :UNKNOWN, close the client: what the request may have got ends with the
  session's lease."
  (:require [lockstep.connection :as connection]
            [lockstep.protocol :as protocol])
  (:import (java.io Closeable)
           (java.security SecureRandom)))

(def ^:private connect-timeout-ms 1000)
(def ^:private idle-ping-ms 20000)

;; The JVM only has a clock that a time daemon can slow by a tenth.
(def ^:private drift 101/1000)
(def ^:private rounding-ms 5)

(def ^:private after-a-pause #{:OVERLOADED :WINDOW_FULL :LIMIT_REACHED})
(def ^:private at-the-next-leader #{:NOT_LEADER :UNAVAILABLE})

(defn- now-ms [] (quot (System/nanoTime) 1000000))

;; Client:   options, and state: an atom that changes only under the lock of the client's monitor.
;; state:    :connection  to the leader or a follower that relays, if there is one
;;           :number      the connection_number of the last hello, with :relay
;;           :calls       sorted map of id -> call: unanswered requests
;;           :next-id
;;           :session     :session-id :secret :ttl-ms :deadline-ms :renew-at, if one is open
;;           :clock       [t0 C] of the answer that proves the latest deadlines
;;           :lost        tokens of grants that ended early, as the cluster has said
;;           :formation   :cluster-id :formation-id
;;           :error       what went wrong last, for the error of a call that was never sent
;; call:     :operation :fields :sender :answer (a promise), :sent-at (the first time), :retry-at
(defrecord Client [options state monitor]
  Closeable
  (close [_]
    (locking monitor
      (swap! state assoc :closed true)
      (some-> ^Closeable (:connection @state) .close))))

;; ---- what an answer tells about time ----

(defn- certain-until
  "The local time until which the deadline of the cluster certainly has not come."
  [[t0 c] deadline-ms]
  (let [rest-ms (- deadline-ms c)]
    (long (- (+ t0 rest-ms) (* rest-ms drift) rounding-ms))))

(defn- better-clock
  "The pair that gives the later deadlines."
  [old new]
  (let [far (+ 1000 (max (second new) (second (or old new))))]
    (if (and old (>= (certain-until old far) (certain-until new far))) old new)))

;; ---- the thread of a client ----

(defn- send-call
  "Writes a call to the leader, if there is one. Needs the monitor."
  [{:keys [state]} id]
  (let [{:keys [connection calls]} @state
        {:keys [operation fields sender]} (calls id)]
    (when connection
      (swap! state update-in [:calls id] #(-> (assoc % :sent-at (or (:sent-at %) (now-ms))) (dissoc :retry-at)))
      (try
        (connection/write-body connection (protocol/request (-> connection :hello :version) operation id sender fields))
        (catch java.io.IOException _)))))  ; the thread notices when it reads, and sends it again

(defn- submit
  "Adds a call, and sends it. Returns its id and the promise of its answer."
  [{:keys [state monitor] :as client} operation fields sender]
  (locking monitor
    (let [{id :next-id :keys [calls session]} @state
          answer (promise)
          floor (dec (or (ffirst calls) id))
          sender (or sender (assoc (select-keys session [:session-id :secret]) :ack-floor floor))]
      (swap! state #(-> (assoc % :next-id (inc id))
                        (assoc-in [:calls id] {:operation operation :fields fields :sender sender :answer answer})))
      (send-call client id)
      [id answer])))

(defn- end-session
  "The cluster has said that a session is gone."
  [state session-id]
  (if (= session-id (-> state :session :session-id))
    (dissoc state :session)
    state))

(defn- learn
  "What an answer says about the session."
  [state {:keys [sent-at sender]} {:keys [operation status time-ms deadline-ms] :as reply}]
  (let [of-log (and (= status :OK) (pos? time-ms) (nil? (:applied-index reply)))]
    (cond-> state
      (= status :SESSION_EXPIRED) (end-session (:session-id sender))
      (and (= status :OK) (= operation :session.close)) (end-session (:session-id sender))
      of-log (update :clock better-clock [sent-at time-ms])
      (and (= status :OK) (#{:session.open :session.renew} operation))
      (assoc :session {:session-id (:session-id reply) :secret (:secret sender) :ttl-ms (:ttl-ms reply)
                       :deadline-ms deadline-ms :renew-at (+ sent-at (quot (:ttl-ms reply) 3))}))))

(defn- receive-reply
  "Returns where to go on if this node does not lead."
  [{:keys [state monitor]} {:keys [id status] :as reply}]
  (locking monitor
    (when-let [call (get-in @state [:calls id])]
      (cond
        (at-the-next-leader status)
        (select-keys reply [:leader-id :leader-address])

        (after-a-pause status)
        (do (swap! state assoc-in [:calls id :retry-at] (+ (now-ms) (max 1 (:retry-after-ms reply))))
            nil)

        :else
        (do (swap! state #(-> (update % :calls dissoc id) (learn call reply)))
            (deliver (:answer call) reply)
            nil)))))

(defn- receive-event
  "Returns where to go on if this node, `node-id`, leads no longer, or its relay leads nowhere."
  [{:keys [state monitor options]} node-id {:keys [event] :as message}]
  (locking monitor
    (case event
      :grant.lost (do (swap! state update :lost conj (:token message)) nil)
      :session.ended (do (swap! state end-session (:session-id message)) nil)
      :leader.moved (when (or (:relay options) (not= (:leader-id message) node-id))
                      (select-keys message [:leader-id :leader-address]))
      nil)))

(defn- send-due
  "Renews the session and repeats requests when it is time."
  [{:keys [state monitor] :as client}]
  (locking monitor
    (let [now (now-ms)
          {:keys [calls session]} @state]
      (doseq [[id {:keys [retry-at]}] calls :when (and retry-at (>= now retry-at))]
        (send-call client id))
      (when (and session (>= now (:renew-at session)))
        (swap! state assoc-in [:session :renew-at] (+ now (quot (:ttl-ms session) 3)))
        (submit client :session.renew {:ttl-ms 0} nil)))))

(defn- next-due
  [{:keys [state]}]
  (let [{:keys [calls session]} @state]
    (reduce min (+ (now-ms) idle-ping-ms) (concat (keep :retry-at (vals calls)) (keep :renew-at [session])))))

(defn- begin-serving
  "From now on callers write to this connection. The client first sends all unanswered requests again, in the order of their
  ids."
  [{:keys [state monitor] :as client} connection]
  (locking monitor
    (swap! state assoc :connection connection)
    (run! #(send-call client %) (keys (:calls @state)))))

(defn- stop-serving
  [{:keys [state monitor]}]
  (locking monitor
    (swap! state dissoc :connection)))

(defn- serve
  "Reads from a node until the leader changes. Returns where to go on."
  [{:keys [state options] :as client} {:keys [hello] :as connection}]
  (let [ping-ms (max 1 (min (:heartbeat-ms hello) (quot (:ttl-ms options) 12)))]
    (begin-serving client connection)
    (loop [heard-at (now-ms), pinged false]
      (send-due client)
      (let [silent-at (+ heard-at (if pinged (* 2 ping-ms) ping-ms))
            wait-ms (- (min silent-at (next-due client)) (now-ms))
            message (some-> (connection/read-body connection (max 1 wait-ms)) protocol/parse)
            elsewhere (cond
                        (:event message) (receive-event client (:node-id hello) message)
                        message (receive-reply client (cond-> message
                                                        (not= (:leader-id hello) (:node-id hello)) (assoc :relayed true))))]
        (cond
          (:closed @state) nil
          elsewhere elsewhere
          message (recur (now-ms) false)
          (< (now-ms) silent-at) (recur heard-at pinged)
          pinged nil
          :else (do (submit client :ping {} {})
                    (recur heard-at true)))))))

(defn- await-leader
  "A node that knows no leader tells when there is one."
  [connection]
  (let [until (+ (now-ms) 200 (rand-int 200))]
    (loop []
      (let [left (- until (now-ms))
            message (when (pos? left) (some-> (connection/read-body connection left) protocol/parse))]
        (cond
          (and (= (:event message) :leader.moved) (pos? (:leader-id message))) message
          message (recur))))))

(defn- check-formation
  "A client belongs to the first cluster that it meets. One that was restored from a backup has lost the session."
  [{:keys [state monitor]} {:keys [cluster-id formation-id replaced-formation-id]}]
  (locking monitor
    (let [known (get-in @state [:formation :formation-id])
          foreign (and (pos? known) (pos? formation-id) (not= known formation-id))]
      (when (and foreign (not= known replaced-formation-id))
        (throw (ex-info "this node belongs to another formation of the cluster" {})))
      (swap! state #(cond-> (assoc % :formation {:cluster-id cluster-id
                                                 :formation-id (if (pos? formation-id) formation-id known)})
                      foreign (dissoc :session))))))

(defn- greeting
  [{:keys [state options monitor]}]
  (locking monitor
    (cond-> (assoc (:formation @state) :agent (:owner options))
      (:relay options) (assoc :connection-number (:number (swap! state update :number inc))))))

(defn- suits?
  [{:keys [options]} {:keys [leader-id node-id] :as hello}]
  (if (:relay options)
    (protocol/relays? hello)
    (= leader-id node-id)))

(defn- visit
  "Connects to a node, and serves if it suits. Returns where to go on."
  [{:keys [state] :as client} endpoint]
  (with-open [^Closeable connection (connection/open endpoint (greeting client) connect-timeout-ms)]
    (let [{:keys [leader-address] :as hello} (:hello connection)]
      (check-formation client hello)
      (cond
        (suits? client hello) (try
                                (serve client connection)
                                (catch java.io.IOException e
                                  (swap! state assoc :error (str endpoint ": " (ex-message e)))
                                  nil)
                                (finally
                                  (stop-serving client)))
        (seq leader-address) hello
        :else (await-leader connection)))))

(defn- run
  "Follows the leader until the client is closed. `hints` counts the addresses in a row that led to no leader."
  [{:keys [state options] :as client}]
  (loop [endpoints (cycle (:endpoints options)), hint nil, hints 0, pause-ms 10]
    (when-not (:closed @state)
      (let [connected (atom false)
            elsewhere (try
                        (let [elsewhere (visit client (or hint (first endpoints)))]
                          (reset! connected true)
                          elsewhere)
                        (catch Exception e
                          (swap! state assoc :error (or (ex-message e) (str (class e))))
                          nil))
            endpoints (if hint endpoints (rest endpoints))
            address (when-not (:relay options) (not-empty (:leader-address elsewhere)))]
        (if (and address (< hints 2))
          (recur endpoints address (inc hints) 10)
          (do
            (Thread/sleep (+ (quot pause-ms 2) (rand-int (inc (quot pause-ms 2)))))
            (recur endpoints address 0 (if @connected 10 (min 500 (* 2 pause-ms))))))))))

;; ---- calls ----

(defn- await-answer
  [{:keys [state monitor]} id answer timeout-ms]
  (or (deref answer timeout-ms nil)
      (locking monitor
        (let [{:keys [sent-at]} (get-in @state [:calls id])]
          (cond
            (realized? answer) @answer
            sent-at {:status :UNKNOWN :detail (:error @state)}
            :else (do (swap! state update :calls dissoc id)
                      {:status :UNREACHABLE :detail (:error @state)}))))))

(defn- call
  ([client operation fields]
   (call client operation fields nil))
  ([{:keys [options] :as client} operation fields sender]
   (let [[id answer] (submit client operation fields sender)]
     (await-answer client id answer (:timeout-ms options)))))

(def ^:private no-session {:status :SESSION_EXPIRED :detail "the client has no session"})

(defn- submit-in-session
  "Adds a call of the open session. Returns the session's id, the call's, and the promise of its answer; nil without a
  session, which the thread may have ended just now."
  [{:keys [state monitor] :as client} operation fields]
  (locking monitor
    (when-let [{:keys [session-id]} (:session @state)]
      (cons session-id (submit client operation fields nil)))))

(defn- call-in-session
  [{:keys [options] :as client} operation fields]
  (if-let [[_ id answer] (submit-in-session client operation fields)]
    (await-answer client id answer (:timeout-ms options))
    no-session))

(defn client
  "Options: :endpoints, a list of \"host:port\"; :owner, a name that nodes show; :ttl-ms of the session;
  :lock-delay-ms, default 0; :timeout-ms of a call, default 5000; :relay, to stay with followers."
  [{:keys [endpoints] :as options}]
  (when (empty? endpoints)
    (throw (ex-info "a client needs :endpoints" {})))
  (let [client (->Client (merge {:owner "jepsen" :ttl-ms 10000 :lock-delay-ms 0 :timeout-ms 5000} options)
                         (atom {:calls (sorted-map) :next-id 1 :lost #{} :formation {:cluster-id 0 :formation-id 0}
                                :number (bit-shift-left (inc (rand-int Integer/MAX_VALUE)) 32)})
                         (Object.))]
    (doto (Thread. #(run client) (str "lockstep " (:owner options)))
      (.setDaemon true)
      (.start))
    client))

(defn session-id
  "The open session, or nil."
  [{:keys [state]}]
  (-> @state :session :session-id))

(defn open-session
  "Opens a session if none is open."
  [{:keys [options] :as client}]
  (if-let [session-id (session-id client)]
    {:status :OK :session-id session-id}
    (let [secret (byte-array 16)]
      (.nextBytes (SecureRandom.) secret)
      (call client :session.open (assoc (select-keys options [:owner :ttl-ms :lock-delay-ms]) :resume-id 0)
            {:secret secret}))))

(defn renew-session
  "Renews the session at once. The client also does it by itself."
  [client ttl-ms]
  (call-in-session client :session.renew {:ttl-ms ttl-ms}))

(defn close-session
  "Ends the session and everything that belongs to it."
  [client]
  (call-in-session client :session.close {}))

(defn acquire
  "Options: :mode, :permits and :limit, :wait-ms (default 0), :ttl-ms of the grant's own lease, :value.
  The answer has the :session-id that holds the lock."
  [{:keys [options] :as client} key {:keys [mode permits limit wait-ms ttl-ms value]}]
  (let [wait-ms (or wait-ms 0)
        fields {:key key :mode (.indexOf ^java.util.List protocol/modes (or mode :exclusive)) :permits (or permits 0)
                :limit (or limit 0) :wait-ms wait-ms :reentrant false :ttl-ms (or ttl-ms 0) :value value}]
    (if-let [[session id answer] (submit-in-session client :lock.acquire fields)]
      (let [result (await-answer client id answer (+ (:timeout-ms options) wait-ms))]
        (-> (if (and (= (:status result) :UNKNOWN) (session-id client))
              ;; It may still wait, and get the lock later.
              (do (call-in-session client :lock.cancel {:target-id id})
                  (await-answer client id answer (:timeout-ms options)))
              result)
            (assoc :session-id session :own-lease (some? ttl-ms))))
      no-session)))

(defn extend-lease
  [client key token ttl-ms]
  (call-in-session client :lock.extend {:key key :token token :ttl-ms ttl-ms}))

(defn release
  [client key token]
  (call-in-session client :lock.release {:key key :token token :all true}))

(defn set-value
  [client key token ^bytes value]
  (call-in-session client :lock.set-value {:key key :token token :value value}))

(defn lock-state
  "A linearizable read of a lock: its holders, waiters and value."
  [client key]
  (call client :lock.get {:key key}))

(defn check-fence
  "OK if the fence belongs to a current holder, else STALE_FENCE."
  [client key fence]
  (call client :fence.check {:key key :fence fence}))

(defn node-status
  "What the node says that the client is connected to. Without :relay, that is the leader."
  [client]
  (call client :cluster.status {}))

(defn transfer
  "Asks the leader to hand over to a node. OK means only that it has begun."
  [client node-id]
  (call client :cluster.transfer {:node-id node-id}))

(defn while-stopped
  "Calls f while the client stands still, as if its process were stopped: it sends nothing, and renews no lease."
  [{:keys [monitor]} f]
  (locking monitor (f)))

(defn held-until
  "The time of System/nanoTime until which the client certainly holds the grant that acquire or extend has answered with;
  nil if it is lost."
  [{:keys [state]} {:keys [session-id token deadline-ms own-lease]}]
  (let [{:keys [session clock lost]} @state]
    (when (and session (= session-id (:session-id session)) (not (contains? lost token)))
      (let [deadline-ms (if own-lease (min deadline-ms (:deadline-ms session)) (:deadline-ms session))]
        (* 1000000 (certain-until clock deadline-ms))))))
