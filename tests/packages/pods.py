"""Runs the pods of deploy/container/kubernetes.yaml without Kubernetes.

usage: pods.py IMAGE_DIRECTORY IMAGE_JSON, as process 1 of new network and mount namespaces

Command, environment, user, volume and probes come from the manifest and the image. Each node is
process 1 on a read-only root, and gets a new address at each start. A hosts file stands for DNS.
"""

import itertools
import json
import os
import re
import signal
import subprocess
import sys
import time
from http.client import HTTPConnection
from pathlib import Path

import yaml

MANIFEST = Path(__file__).resolve().parents[2] / "deploy/container/kubernetes.yaml"
SPECS = {item["kind"]: item["spec"] for item in yaml.safe_load_all(MANIFEST.read_bytes())}
SET = SPECS["StatefulSet"]
SECURITY = SET["template"]["spec"]["securityContext"]
CONTAINER = SET["template"]["spec"]["containers"][0]
IMAGE = json.loads(Path(sys.argv[2]).read_bytes())["OCIv1"]["config"]
HOSTS = Path("/run/hosts")
NAMESPACE = "locks"
NUMBERS = itertools.count(10)


def run(command):
    subprocess.run(command.split(), check=True)


def wait_until(condition, *arguments):
    deadline = time.monotonic() + 60
    while not condition(*arguments):
        assert time.monotonic() < deadline, f"timeout: {condition} {arguments}"
        time.sleep(0.1) # tidy: sleep because it spaces the attempts


class Pod:
    def __init__(self, index):
        self.index = index
        self.process = self.address = self.volume = None
        self.claim_volume()

    def claim_volume(self):
        self.volume = Path(f"/run/volume{next(NUMBERS)}")
        (self.volume / "lost+found").mkdir(parents=True)
        os.chown(self.volume, 0, SECURITY["fsGroup"])
        self.volume.chmod(0o2775)

    def environment(self):
        fields = {"metadata.namespace": NAMESPACE,
                  "metadata.labels['apps.kubernetes.io/pod-index']": str(self.index)}
        values = {"PATH": "/usr/sbin:/usr/bin"}
        for entry in CONTAINER["env"]:
            value = entry.get("value") or fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
            values[entry["name"]] = re.sub(r"\$\((\w+)\)", lambda name: values[name[1]], value)
        return values

    def spawn(self, command, **options):
        return subprocess.Popen([
            "nsenter", f"--net=/run/netns/{self.address}",
            "bwrap", "--unshare-pid", "--as-pid-1", "--ro-bind", sys.argv[1], "/",
            "--proc", "/proc", "--dev", "/dev", "--ro-bind", HOSTS, "/etc/hosts",
            "--ro-bind", "/run/resolv.conf", "/etc/resolv.conf",
            "--bind", self.volume, CONTAINER["volumeMounts"][0]["mountPath"],
            "setpriv", f"--reuid={SECURITY['runAsUser']}", f"--regid={SECURITY['runAsGroup']}",
            f"--groups={SECURITY['fsGroup']}", "--inh-caps=-all", "--bounding-set=-all", *command
        ], env=self.environment(), **options)

    def execute(self, command):
        with self.spawn(command.split(), stdout=subprocess.PIPE, text=True) as process:
            output = process.communicate(timeout=120)[0]
        assert process.returncode == 0, f"{command}: {output}"
        return output

    def start(self):
        number = next(NUMBERS)
        self.address = f"10.0.0.{number}"
        run(f"ip netns add {self.address}")
        run(f"ip link add port{number} up master switch type veth peer eth0 netns {self.address}")
        for command in (f"address add {self.address}/24 dev eth0", "link set eth0 up",
                        "link set lo up"):
            run(f"ip -n {self.address} {command}")
        self.process = self.spawn(IMAGE["Entrypoint"] + CONTAINER.get("args", []))
        wait_until(self.passes, "startupProbe")

    def stop(self):
        node = int(subprocess.check_output(["pgrep", "-P", str(self.process.pid)]))
        os.kill(node, signal.SIGTERM)
        assert self.process.wait(SET["template"]["spec"]["terminationGracePeriodSeconds"]) == 0
        run(f"ip -n {self.address} link delete eth0")

    def passes(self, probe):
        assert self.process.poll() is None, f"node {self.index} has ended"
        request = CONTAINER[probe]["httpGet"]
        ports = {port["name"]: port["containerPort"] for port in CONTAINER["ports"]}
        connection = HTTPConnection(self.address, ports[request["port"]], timeout=10)
        try:
            connection.request("GET", request["path"])
            return connection.getresponse().status == 200
        except OSError:
            return False
        finally:
            connection.close()


def publish(pods):
    HOSTS.write_text("".join(
        f"{pod.address} lockstep-{pod.index}.{SET['serviceName']}.{NAMESPACE}.svc\n" for pod in pods
        if SPECS["Service"].get("publishNotReadyAddresses") or pod.passes("readinessProbe")
    ), encoding="ascii")


def wait_until_ready(pods):
    for pod in pods:
        wait_until(pod.passes, "readinessProbe")


def start_with_late_names(pods):
    publish([])
    for pod in pods:
        pod.start()
        if SET.get("podManagementPolicy") != "Parallel":
            wait_until_ready([pod])
    for pod in pods:
        assert pod.passes("livenessProbe") and not pod.passes("readinessProbe")
    publish(pods)
    wait_until_ready(pods)


def update_one_by_one(pods):
    for pod in reversed(pods):
        pod.stop()
        pod.start()
        publish(pods)
        wait_until_ready(pods)


def replace_volume(pods):
    lost = pods[-1]
    lost.stop()
    lost.claim_volume()
    lost.start()
    publish(pods)
    assert lost.passes("livenessProbe") and not lost.passes("readinessProbe")
    pods[0].execute(f"lockstep cluster replace {lost.index}")
    wait_until_ready(pods)


def main():
    assert os.getpid() == 1, __doc__
    assert IMAGE["User"] == f"{SECURITY['runAsUser']}:{SECURITY['runAsGroup']}" != "0:0"
    run("mount -t tmpfs tmpfs /run")
    Path("/run/resolv.conf").touch()
    run("ip link add switch up address 2:0:0:0:0:1 type bridge")
    run("ip address add 10.0.0.1/24 dev switch")
    pods = [Pod(SET["ordinals"]["start"] + offset) for offset in range(SET["replicas"])]

    start_with_late_names(pods)
    handle = pods[0].execute("lockstep acquire held --ttl 1h")
    update_one_by_one(pods)
    replace_volume(pods)
    for pod in pods:
        pod.stop()
    start_with_late_names(pods)
    pods[0].execute(f"lockstep release {handle}")
    print(pods[0].execute("lockstep cluster status --check"))
    print("the lock outlived an update, a lost volume, and a restart of all pods")


if __name__ == "__main__":
    main()
