(ns lockstep.worker
  "Does the operations of the workloads, one after the other, with a client of its own. An operation is a map as in a history
  of Jepsen, and comes back with its :type and what the cluster said in :value. The format is that of
  tests/torture/history.md.

  A worker holds at most one lock. While it holds none, a release or check fails with :error :NOTHING_HELD, and the checkers
  ignore it."
  (:require [lockstep.client :as client])
  (:import (java.io Closeable)))

(defrecord Worker [client owner ttl-ms held storage]
  Closeable
  (close [_] (.close ^Closeable client)))

(defn worker
  "`storage` is an atom that the workers of a run share: {key {:fence, :value}}."
  [{:keys [endpoints relay ttl-ms timeout-ms storage]}]
  (let [owner (str "c" (random-uuid))]
    (->Worker (client/client {:endpoints endpoints :relay relay :owner owner :ttl-ms ttl-ms :timeout-ms timeout-ms})
              owner ttl-ms (atom nil) storage)))

(def ^:private errors
  "The names of history.md where they differ from those of the protocol. Each means that nothing was done."
  {:SESSION_EXPIRED :SESSION_LOST})

(def ^:private undone
  #{:HELD :TIMED_OUT :CANCELLED :NOT_HELD :SESSION_EXPIRED :LIMIT_MISMATCH :MODE_CONFLICT :NOT_FOUND :INVALID :UNREACHABLE
    :LIMIT_REACHED :STATE_FULL})

(defn- completed
  [op {:keys [status relayed]} value]
  (if (= status :OK)
    (cond-> (assoc op :type :ok :value value)
      relayed (assoc :relayed true))
    (assoc op :type (if (undone status) :fail :info) :value (assoc value :error (errors status status)))))

;; ---- locks ----

(defn- acquire
  [{:keys [client owner ttl-ms held]} {:keys [value] :as op} to-history]
  (let [{:keys [key mode count limit wait-ms]} value
        value (assoc value :owner owner :ttl-ms ttl-ms)
        opened (client/open-session client)]
    (if (not= :OK (:status opened))
      ;; The acquire was never sent.
      (completed op {:status :UNREACHABLE} value)
      (let [{:keys [status token fence session-id] :as grant}
            (client/acquire client key {:mode mode :permits count :limit limit :wait-ms wait-ms})
            until (when (= status :OK) (client/held-until client grant))]
        (when (= status :OK)
          (reset! held (assoc grant :key key)))
        (completed op grant (cond-> value
                              (= status :OK) (assoc :session session-id :token token :fence fence)
                              until (assoc :certain-until (to-history until))))))))

(defn- certain?
  "Whether the worker certainly holds its lock now."
  [client grant]
  (some-> (client/held-until client grant) (> (System/nanoTime))))

(defn- release
  [{:keys [client owner held]} {:keys [key token session-id] :as grant} op to-history]
  (reset! held nil)
  (let [asked (System/nanoTime)
        value (cond-> {:key key :owner owner :session session-id :token token}
                (certain? client grant) (assoc :certain (to-history asked)))]
    (completed op (client/release client key token) value)))

(defn- check
  [{:keys [client owner]} {:keys [key token fence]} op]
  (let [{:keys [status] :as answer} (client/check-fence client key fence)
        value {:key key :owner owner :token token :fence fence}]
    (if (#{:OK :STALE_FENCE} status)
      (assoc op :type :ok :value (assoc value :current (= status :OK)))
      (completed op answer value))))

(defn- renew
  "The client renews by itself as well. This one is in the history, so that the checkers know the least end of the lease."
  [{:keys [client owner ttl-ms]} op]
  (if-let [session (client/session-id client)]
    (completed op (client/renew-session client ttl-ms) {:owner owner :session session :ttl-ms ttl-ms})
    (assoc op :type :fail :value {:error :NOTHING_HELD})))

(defn- close
  [{:keys [client owner held]} op]
  (reset! held nil)
  (if-let [session (client/session-id client)]
    (completed op (client/close-session client) {:owner owner :session session})
    (assoc op :type :fail :value {:error :NOTHING_HELD})))

(defn- status
  [{:keys [client]} {{:keys [key]} :value :as op}]
  (let [{:keys [holders waiters waiters-count] :as answer} (client/lock-state client key)]
    (completed op answer (if (= :OK (:status answer))
                           {:key key :holders (mapv #(select-keys (assoc % :session (:session-id %)) [:session :token]) holders)
                            :waiters waiters-count :queue (mapv :session-id waiters)}
                           {:key key}))))

;; ---- the storage that the locks protect ----

(defn- access
  "The storage remembers the greatest fence, that of readers too, and rejects smaller ones."
  [storage key fence change]
  (let [[old new] (swap-vals! storage update key (fn [{known :fence :as record}]
                                                   (if (< fence (or known 0)) record (change (assoc record :fence fence)))))]
    (when (<= (get-in old [key :fence] 0) fence)
      (get-in new [key :value] 0))))

(defn- increment
  "Reads a number, is stopped for a while, and writes the next one. :guard decides what prevents a lost update: the storage,
  which compares fences, or the worker, which writes only while it certainly holds the lock."
  [{:keys [client storage]} {:keys [key fence] :as grant} {{:keys [guard pause-ms]} :value :as op}]
  (let [fence (if (= guard :fence) fence 0)
        value {:key key :guard guard}
        number (access storage key fence identity)]
    (client/while-stopped client #(Thread/sleep (long pause-ms)))
    (if (and number
             (or (= guard :fence) (certain? client grant))
             (access storage key fence #(assoc % :value (inc number))))
      (assoc op :type :ok :value (assoc value :number (inc number)))
      (assoc op :type :fail :value (assoc value :error :STALE_FENCE)))))

(defn invoke
  "The completion of an operation. Its :time is the invocation's on the history's clock."
  [{:keys [owner held] :as worker} {:keys [f time] :as op}]
  (let [shift (- time (System/nanoTime))
        to-history #(+ % shift)
        grant @held]
    (case f
      :acquire (if grant
                 (assoc op :type :fail :value {:error :NOTHING_HELD})
                 (acquire worker op to-history))
      (:status :final) (status worker op)
      ;; As after every :info, this worker is closed, and its session ends with its lease.
      :abandon (assoc op :type :info :value {:owner owner :error :ABANDONED})
      :renew (renew worker op)
      :close (close worker op)
      (cond
        (nil? grant) (assoc op :type :fail :value {:error :NOTHING_HELD})
        (= f :release) (release worker grant op to-history)
        (= f :check) (check worker grant op)
        (= f :increment) (increment worker grant op)))))
