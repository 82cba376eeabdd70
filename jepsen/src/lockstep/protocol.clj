(ns lockstep.protocol
  "The messages of docs/protocol.md, as far as the tests need them. A message is a vector on the wire and a map here,
  with the page's field names as keywords: session_id is :session-id."
  (:require [lockstep.msgpack :as msgpack]))

(def version-min 1)
(def version-max 2)

(def statuses
  "The status codes, in the order of their numbers."
  [:OK :HELD :TIMED_OUT :CANCELLED :NOT_HELD :SESSION_EXPIRED :BAD_SECRET :LIMIT_MISMATCH :MODE_CONFLICT :STALE_REQUEST
   :REQUEST_REUSED :WINDOW_FULL :LIMIT_REACHED :NOT_FOUND :INVALID :MALFORMED :UNSUPPORTED :NOT_LEADER :UNAVAILABLE
   :OVERLOADED :WRONG_CLUSTER :STALE_FENCE :QUEUED :REFUSED :TOO_MANY_HOLDS :STATE_FULL :DENIED])

(def modes [:exclusive :shared :permits])

(def ^:private grant [:token :fence :holds :deadline-ms])
(def ^:private session [:session-id :ttl-ms :deadline-ms :resumed])

(def operations
  "What each operation sends and gets. :by is the sender, which decides what stands before the fields:
  a session's id, secret and floor; the secret of a session to open; whether a query may be answered from an old state."
  {:session.open   {:kind 1 :by :secret :request [:owner :ttl-ms :lock-delay-ms :resume-id] :reply session}
   :session.renew  {:kind 2 :by :session :request [:ttl-ms] :reply session}
   :session.close  {:kind 3 :by :session :request [] :reply []}
   :lock.acquire   {:kind 10 :by :session :reply grant
                    :request [:key :mode :permits :limit :wait-ms :reentrant :ttl-ms :value]}
   :lock.extend    {:kind 11 :by :session :request [:key :token :ttl-ms] :reply grant}
   :lock.release   {:kind 12 :by :session :request [:key :token :all] :reply [:holds]}
   :lock.cancel    {:kind 13 :by :session :request [:target-id] :reply []}
   :lock.set-value {:kind 14 :by :session :request [:key :token :value] :reply []}
   :lock.get       {:kind 20 :by :query :request [:key]
                    :reply [:mode :limit :permits-used :fence :holders-count :waiters-count :delay-remaining-ms :value
                            [:holders [:session-id :owner :token :fence :mode :permits :holds :remaining-ms]]
                            [:waiters [:session-id :owner :request-id :mode :permits :remaining-ms]]]}
   :fence.check    {:kind 24 :by :query :request [:key :fence] :reply [:fence]}
   :cluster.status {:kind 40 :by :anyone :request []
                    :reply [:cluster-id :node-id :leader-id :term :commit-index :applied-index :digest-index :digest
                            :snapshot-index :log-first-index :cluster-time-ms :sessions-count :locks-count :uptime-ms
                            :version
                            [:members [:node-id :peer-address :client-address :voter :connected :match-index]]]}
   :cluster.transfer {:kind 41 :by :anyone :request [:node-id] :reply []}
   :ping           {:kind 42 :by :anyone :request [] :reply []}})

(def ^:private by-kind
  (into {} (for [[name {:keys [kind] :as operation}] operations] [kind (assoc operation :name name)])))

(def ^:private holder [:session-id :owner :token :fence :mode :permits :holds :remaining-ms])
(def ^:private refusal [:detail :retry-after-ms :leader-id :leader-address])

(def ^:private events
  {100 [:grant.lost [:session-id :time-ms :token :key :reason :detail]]
   101 [:session.ended [:session-id :time-ms :reason :detail]]
   102 [:leader.moved [:session-id :time-ms :leader-id :leader-address]]})

(defn- named
  "The values with their names. Those behind the last name belong to a later version. A name with names is an array of
  rows."
  [names values]
  (when (< (count values) (count names))
    (throw (ex-info (str "a message has " (count values) " fields instead of " (count names)) {:names names})))
  (into {} (map (fn [name value]
                  (if (vector? name)
                    [(first name) (mapv #(named (second name) %) value)]
                    [name value]))
                names values)))

;; ---- hello ----

(defn hello
  "A node relays only for a client that sends a :connection-number. The password before it is empty."
  [{:keys [cluster-id formation-id agent connection-number]}]
  (msgpack/pack (cond-> ["LOCKSTEP" version-min version-max cluster-id agent formation-id]
                  connection-number (conj "" connection-number))))

(defn relays?
  "Whether the node of a hello can pass requests to the leader now."
  [{:keys [features]}]
  (bit-test features 1))

(defn parse-hello
  [bytes]
  (let [[magic & values] (msgpack/unpack bytes)
        first-version [:status :version :cluster-id :node-id :leader-id :leader-address :heartbeat-ms :detail]
        second-version (cond-> (into first-version [:formation-id :replaced-formation-id :members])
                         (> (count values) 11) (conj :features))]
    (when (not= magic "LOCKSTEP")
      (throw (ex-info "this is no node of Lockstep" {:magic magic})))
    (-> (merge {:formation-id 0 :replaced-formation-id 0 :members [] :features 0}
               (named (if (>= (second values) 2) second-version first-version) values))
        (update :status #(get statuses % %)))))

;; ---- requests, replies, events ----

(defn request
  "The bytes of a request. `fields` has all fields of the operation; `sender` has :session-id, :secret and :ack-floor
  where the operation needs them."
  [version operation id sender fields]
  (let [{:keys [kind by] names :request} (operations operation)
        header (case by
                 :session [(:session-id sender) (:secret sender) (:ack-floor sender)]
                 :secret [(:secret sender)]
                 :query [false]
                 :anyone [])
        ;; Acknowledged ranges save the cluster memory while a request waits. One client has too few requests for that.
        trailer (if (and (= by :session) (>= version 2)) [[]] [])]
    (msgpack/pack (vec (concat [kind id] header (map fields names) trailer)))))

(defn parse
  "A reply, with :id and :status, or an event, with :event."
  [bytes]
  (let [[kind & values] (msgpack/unpack bytes)]
    (if (>= kind 100)
      (let [[event names] (events kind)]
        (assoc (when event (named names values)) :event (or event :unknown)))
      (let [{:keys [by] operation :name names :reply} (by-kind kind)
            [id code time-ms & values] values
            status (get statuses code :unknown)
            [applied-index values] (if (= by :query) [(first values) (rest values)] [nil values])
            names (cond
                    (= status :OK) names
                    (= [operation status] [:fence.check :STALE_FENCE]) names
                    (= status :HELD) holder
                    :else refusal)]
        (cond-> (assoc (named names values) :operation operation :id id :status status :time-ms time-ms)
          applied-index (assoc :applied-index applied-index))))))
