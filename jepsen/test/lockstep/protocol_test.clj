(ns lockstep.protocol-test
  "Reads the examples of docs/protocol.md and more test vectors, and compares names and bytes with lockstep.protocol."
  (:require [clojure.edn :as edn]
            [clojure.string :as str]
            [clojure.test :refer [deftest is testing]]
            [clojure.walk :as walk]
            [lockstep.connection :as connection]
            [lockstep.msgpack :as msgpack]
            [lockstep.protocol :as protocol])
  (:import (java.util HexFormat Random)))

(defn- hex [^bytes bytes] (.formatHex (HexFormat/of) bytes))
(defn- unhex [text] (.parseHex (HexFormat/of) text))

(defn- edn
  "Byte arrays are compared as text."
  [text]
  (edn/read-string {:readers {'hex (fn [text] {:hex text})}} text))

(defn- bytes->hex [value] (walk/postwalk #(if (bytes? %) {:hex (hex %)} %) value))
(defn- hex->bytes [value] (walk/postwalk #(if (:hex %) (unhex (:hex %)) %) value))

(defn- meaning
  "\"lock.get id=1 key=\\\"a\\\"\" as {:operation :lock.get :id 1 :key \"a\"}."
  [text]
  (let [[_ operation fields] (re-matches #"(\S+) ?(.*)" text)
        fields (-> (str "{" fields "}")
                   (str/replace #"0x([0-9a-f]*)" "#hex \"$1\"")
                   (str/replace #"(status)=([A-Z_]+)" "$1=:$2")
                   (str/replace #"([a-z_]+)=" #(str ":" (str/replace (second %) "_" "-") " ")))]
    (assoc (edn fields) :operation (keyword operation))))

(defn- vectors
  "The vectors of the versions that this client speaks: maps of :version, :type, :example, :means, :bytes."
  []
  (let [page (str/join "\n" (for [file ["/docs/protocol.md" "/protocol/vectors.md"]]
                              (slurp (str (System/getenv "LOCKSTEP_SOURCE_DIR") file))))]
    (for [[_ version block] (re-seq #"(?s)\n```vectors ?(\d*)\n(.*?)\n```" page)
          :let [version (if (seq version) (parse-long version) 1)]
          :when (<= version protocol/version-max)
          [_ type example means bytes] (re-seq #"(?m)^(\S+) +(.*)\n(?:means +(.*)\n)?bytes +(.*)$" block)]
      {:version version :type type :example example :means means :bytes bytes})))

(defn- of-type [type] (filter #(= type (:type %)) (vectors)))

(deftest messages-have-the-bytes-of-the-page
  (is (> (count (vectors)) 60))
  (doseq [{:keys [type example bytes]} (vectors) :when (not (str/ends-with? type "frame"))]
    (testing example
      (let [value (edn (str/replace example #"h'([0-9a-f]*)'" "#hex \"$1\""))]
        (is (= bytes (hex (msgpack/pack (hex->bytes value)))))
        (is (= value (bytes->hex (msgpack/unpack (unhex bytes)))))))))

(deftest requests-have-their-fields-in-order
  (let [known (filter #(protocol/operations (:operation (meaning (:means %)))) (of-type "request"))
        ;; Two of them show what this client never sends.
        others #{"stale=true" "ack_ranges=[8"}]
    (is (>= (count known) 16))
    (doseq [{:keys [version means bytes]} known :when (not-any? #(str/includes? means %) others)]
      (testing means
        (let [{:keys [operation id] :as fields} (hex->bytes (meaning means))]
          (is (= bytes (hex (protocol/request version operation id fields fields)))))))))

(deftest replies-and-events-are-named-as-on-the-page
  (doseq [{:keys [version means bytes]} (concat (of-type "reply") (of-type "event"))
          :let [{:keys [operation] :as expected} (meaning means)]
          ;; lockstep.protocol skips what version 2 adds to replies.
          :when (and (= version 1) (or (protocol/operations operation) (not (:status expected))))]
    (testing means
      (let [{:keys [event] :as got} (bytes->hex (protocol/parse (unhex bytes)))]
        (is (= expected (if event
                          (assoc (dissoc got :event) :operation event)
                          got)))))))

(deftest a-hello-is-read-in-both-versions
  (doseq [{:keys [version means bytes]} (of-type "hello-reply")]
    (testing means
      (let [got (protocol/parse-hello (unhex bytes))
            expected (dissoc (meaning means) :operation :features)] ; this client asks for none
        (is (= expected (select-keys got (keys expected))))
        (is (= (= version 2) (pos? (:formation-id got))))))))

(deftest a-compressed-frame-expands
  (let [{:keys [bytes]} (first (of-type "lz4-frame"))
        body (connection/decode-frame (unhex (subs bytes 8)))
        message (msgpack/unpack body)]
    (is (= 2000 (alength ^bytes (last message))))
    (is (every? #(= 0x7a %) (last message)))
    (is (= "jobs/nightly" (nth message 5)))))

(deftest damaged-messages-are-rejected-and-nothing-worse
  (let [seed (parse-long (or (System/getenv "LOCKSTEP_SEED") (str (System/nanoTime))))
        random (Random. seed)
        frames (concat (map #(unhex (subs (:bytes %) 8)) (of-type "lz4-frame"))
                       (map #(unhex (str "00" (:bytes %))) (concat (of-type "reply") (of-type "event"))))]
    (println "seed of the damaged messages:" seed)
    (dotimes [_ 20000]
      (let [^bytes frame (aclone ^bytes (nth frames (.nextInt random (count frames))))]
        (dotimes [_ (inc (.nextInt random 3))]
          (aset-byte frame (.nextInt random (alength frame)) (unchecked-byte (.nextInt random 256))))
        (try
          (protocol/parse (connection/decode-frame frame))
          ;; A client drops the connection then. An Error fails the test.
          (catch Exception _))))))
