(ns lockstep.checker.effects
  "A run proves nothing about a fault that had no effect, or about a relay that nobody used. Its verdict is then :unknown,
  not false: the cluster did nothing wrong.

  Unlike the other checkers, this one reads the operations as Jepsen has them. Those of the nemesis have the :effects of
  lockstep.faults, and those of clients may be :relayed.")

(def ^:private examples-max 4)

(defn check
  "Options: :faults, the chosen kinds; :relay, whether some clients were to stay with followers."
  [{:keys [faults relay]} ops]
  (let [effects (group-by :fault (mapcat :effects ops))
        relayed (count (filter #(and (:relayed %) (= :acquire (:f %))) ops))
        errors (concat (for [fault (sort faults) :when (empty? (effects fault))]
                         (str "the fault " (name fault) " had no effect: run for longer, or with fewer other faults"))
                       (when (and relay (zero? relayed))
                         ["no client got a lock through a follower"]))]
    {:valid? (if (seq errors) :unknown true)
     :errors (vec errors)
     :relayed-grants relayed
     :faults (into {} (for [fault faults]
                        [fault {:effects (count (effects fault))
                                :examples (mapv #(dissoc % :fault) (take examples-max (effects fault)))}]))}))
