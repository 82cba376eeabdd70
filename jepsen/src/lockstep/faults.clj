(ns lockstep.faults
  "The faults, and the evidence that they had an effect. Jepsen and the tests in CI use the same code.

  A fault has two functions. (begin cluster target earlier) gets the earlier effects of its kind, and returns a map.
  (end cluster that-map) takes the fault back. Both may return :effects, a list of maps with a :text that says what was
  seen. That a command has run is no effect: it may have met a node that another fault had killed."
  (:require [clojure.string :as str]
            [lockstep.faults.clock :as clock]
            [lockstep.faults.disk :as disk]
            [lockstep.nodes :as nodes]
            [lockstep.workload :as workload]))

(defn- effects-on [nodes text] {:effects (for [node nodes] {:node node :text text})})

(defn- kill
  "Returns the nodes whose process has ended."
  [cluster targets]
  (let [living (remove (set (nodes/in-state cluster targets "absent")) targets)]
    (nodes/on-each cluster targets :kill)
    (nodes/in-state cluster living "absent")))

(defn- start-all [cluster _] (nodes/on-each cluster (:nodes cluster) :start) nil)

(defn- begin-kill [cluster targets _] (effects-on (kill cluster targets) "its process has ended"))

(defn- begin-blackout
  [{:keys [nodes] :as cluster} _ _]
  (when (and (seq (kill cluster nodes)) (= nodes (nodes/in-state cluster nodes "absent")))
    {:effects [{:text "no node has a process"}]}))

(defn- begin-pause
  [cluster targets _]
  (nodes/on-each cluster targets :pause)
  {:targets targets :since (System/nanoTime)})

(defn- end-pause
  "Waits until the pause was longer than a lease."
  [cluster {:keys [targets since]}]
  (Thread/sleep (long (max 0 (- (* 11/10 workload/ttl-ms) (quot (- (System/nanoTime) since) 1000000)))))
  (let [stopped (nodes/in-state cluster targets "stopped")]
    (nodes/on-each cluster targets :resume)
    (effects-on stopped "its process was stopped for longer than a lease")))

(defn- begin-partition
  "`grudge` is {node the nodes that it does not hear}."
  [{:keys [address] :as cluster} grudge _]
  (run! deref (doall (for [[node others] grudge :when (seq others)]
                       (future (apply nodes/on cluster node :cut (map address others)))))))

(defn- end-partition
  [{:keys [nodes] :as cluster} _]
  (let [dropped (nodes/on-each cluster nodes :dropped)]
    (nodes/on-each cluster nodes :heal)
    {:effects (for [[node number] dropped :when (pos? (parse-long number))]
                {:node node :text (str number " packets from other nodes were dropped")})}))

(defn- netem-packets
  "How many packets netem has delayed or dropped, by the output of tc -s qdisc."
  [text]
  (->> (str/split text #"(?m)^qdisc ")
       (keep #(re-find #"(?s)\Anetem .*?Sent \d+ bytes (\d+) pkt \(dropped (\d+)" %))
       (map (fn [[line sent dropped]] (parse-long (if (str/includes? line " delay ") sent dropped))))
       (reduce +)))

(defn- begin-packet
  "Jepsen shapes the traffic: `shape` is a function that turns it on or off."
  [_ shape _]
  (shape true)
  {:shape shape})

(defn- end-packet
  [{:keys [nodes] :as cluster} {:keys [shape]}]
  (let [counts (update-vals (nodes/on-each cluster nodes :queues) netem-packets)]
    (shape false)
    {:effects (for [[node number] counts :when (pos? number)]
                {:node node :text (str number " packets were delayed or dropped")})}))

(def ^:private faults
  {:partition [begin-partition end-partition]
   :kill [begin-kill start-all]
   :pause [begin-pause end-pause]
   :clock [clock/begin clock/end]
   :packet [begin-packet end-packet]
   :disk [disk/begin disk/end]
   :blackout [begin-blackout start-all]})

(defn tracker
  "Remembers the faults of a run: {kind {:open, what begin has returned; :effects, all so far}}."
  []
  (atom {}))

(defn- record
  [tracker kind result open]
  (let [effects (mapv #(assoc % :fault kind) (:effects result))]
    (swap! tracker update kind #(assoc % :open open :effects (into (:effects % []) effects)))
    effects))

(defn end
  "Ends the fault of a kind, if one has begun. Returns its effects."
  [tracker cluster kind]
  (let [open (get-in @tracker [kind :open])]
    (record tracker kind (when open ((second (faults kind)) cluster open)) nil)))

(defn begin
  "Begins a fault. `target` is a list of nodes for :kill and :pause. Returns the effects that can be seen at once."
  [tracker cluster kind target]
  (let [before (end tracker cluster kind)
        result ((first (faults kind)) cluster target (get-in @tracker [kind :effects]))]
    (into before (record tracker kind result (or result {})))))
