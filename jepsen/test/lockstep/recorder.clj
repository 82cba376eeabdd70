(ns lockstep.recorder
  "Workers that write down what they do, for the checkers. The tests in CI use it instead of Jepsen."
  (:require [lockstep.history :as history]
            [lockstep.judge :as judge]
            [lockstep.worker :as worker]
            [lockstep.workload :as workload]))

(defn perform
  "Writes down an operation, does it, and writes down its completion."
  [{:keys [events origin]} worker process op]
  (let [time #(- (System/nanoTime) origin)
        op (assoc op :process process :type :invoke :time (time))]
    (swap! events conj op)
    (let [done (assoc (worker/invoke worker op) :time (time))]
      (swap! events conj done)
      done)))

(defn- work
  "Repeats the script of a workload, while (again? rounds) says so. When the outcome of an operation is unknown, another
  worker goes on."
  [{:keys [origin] :as run} new-worker process name again?]
  (loop [process process, worker (new-worker), ops [], rounds 0]
    (cond
      (seq ops) (if (= :info (:type (perform run worker process (first ops))))
                  (do (.close worker)
                      (recur (+ process 1000) (new-worker) [] rounds))
                  (recur process worker (rest ops) rounds))
      (again? rounds) (recur process worker (workload/script name (- (System/nanoTime) origin)) (inc rounds))
      :else (do (perform run worker process {:f :close :value {}})
                (.close worker)))))

(defn start
  "Starts a worker for each name of a workload. They take the maps of `routes` in turn: :endpoints and :relay."
  [routes names again?]
  (let [run {:events (atom []) :origin (System/nanoTime)}
        storage (atom {})
        new-worker (fn [route]
                     (worker/worker (assoc route :ttl-ms workload/ttl-ms :timeout-ms 10000 :storage storage)))
        workers (doall (map-indexed (fn [process [name route]]
                                      (future (work run #(new-worker route) process name again?)))
                                    (map vector names (cycle routes))))]
    (assoc run :workers workers :new-worker #(new-worker (first routes)))))

(defn history [{:keys [events]}] (history/from-jepsen (sort-by :time @events)))
(defn verdicts [run] (judge/judge (history run)))

(defn report
  "Writes down what the nemesis did."
  [{:keys [events origin]} f & [effects]]
  (swap! events conj {:process :nemesis :type :info :f f :time (- (System/nanoTime) origin) :effects effects}))

(defn await-grants
  "Until the workers have got so many more locks, or have ended. Throws after a minute."
  [{:keys [workers events]} number]
  (let [before (count @events)
        end (+ (System/nanoTime) 60000000000)
        granted #(count (filter (fn [{:keys [type f]}] (= [:ok :acquire] [type f])) (subvec @events before)))]
    (while (and (< (granted) number) (not-every? realized? workers))
      (when (> (System/nanoTime) end)
        (throw (ex-info (str "the workers got only " (granted) " of " number " locks in a minute") {})))
      (Thread/sleep 10))))

(defn read-all
  "Reads all locks that were in use."
  [{:keys [origin new-worker] :as run} names]
  (with-open [^java.io.Closeable reader (new-worker)]
    (doseq [name names, key (workload/all-keys name (- (System/nanoTime) origin))]
      (perform run reader 999 {:f :final :value {:key key}}))))
