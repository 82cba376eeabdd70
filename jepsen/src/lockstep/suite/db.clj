(ns lockstep.suite.db
  "A cluster of lockstepd. resources/node.sh does the work on each node."
  (:require [clojure.java.io :as io]
            [clojure.java.shell :as shell]
            [clojure.string :as str]
            [jepsen.control :as control]
            [jepsen.control.net :as net]
            [jepsen.db :as db]
            [jepsen.os.debian :as debian]
            [lockstep.nodes :as nodes :refer [directory]])
  (:import (java.io File)))

(defn cluster
  "The nodes of a running test, for lockstep.nodes."
  [test]
  (assoc (select-keys test [:nodes :faults :plant :io-uring :clock-rate])
         :address net/ip
         :run (fn [node arguments]
                (get (control/on-nodes test [node] (fn [_ _] (apply control/exec (str directory "/node.sh") arguments)))
                     node))))

(defn- libraries
  "The shared libraries of a program but those of the C library, so that nodes need no packages."
  [program]
  (->> (str/split-lines (:out (shell/sh "ldd" program)))
       (keep #(second (re-find #"=> (/\S+)" %)))
       (remove #(re-find #"/(libc|libm|libdl|librt|libpthread|ld-linux[^/]*)\.so" %))))

(defn- install
  [{:keys [lockstepd plant late-writes]}]
  (control/exec :mkdir :-p (str directory "/lib"))
  (control/upload [lockstepd] (str directory "/lockstepd"))
  (doseq [^String library (libraries lockstepd)]
    (control/upload [library] (str directory "/lib/" (.getName (File. library)))))
  (when (= plant :late-writes)
    (control/upload [late-writes] nodes/late-writes))
  (control/upload-resource! "node.sh" (str directory "/node.sh"))
  (control/exec :chmod "755" (str directory "/node.sh") (str directory "/lockstepd")))

(defrecord Cluster []
  db/DB
  (setup! [_ test node]
    (install test)
    (when (and (= (:os test) debian/os) (contains? (:faults test) :partition))
      (debian/install [:nftables]))
    (nodes/set-up (cluster test) node)
    (nodes/await-leader (cluster test) node))
  (teardown! [_ _ _]
    (control/exec :sh :-c (str "! [ -x " directory "/node.sh ] || " directory "/node.sh remove")))

  db/Primary
  (primaries [_ test] (keep identity [(nodes/leader (cluster test))]))
  (setup-primary! [_ _ _])

  db/LogFiles
  (log-files [_ _ _] {(str directory "/log") "lockstepd.log"}))

(defn check-file
  "The full path of a file that the build makes, or an error that names the option."
  [path option]
  (let [file (io/file path)]
    (when-not (.isFile file)
      (throw (ex-info (str path " is missing: build it, or name another file with " option) {})))
    (.getCanonicalPath file)))
