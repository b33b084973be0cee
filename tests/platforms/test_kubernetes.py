"""The shipped kustomization lives through ordinary operations, while a writer appends.

    THOLE_KUBECONFIG=FILE THOLE_IMAGE=NAME:TAG ./tests/run.sh -k kubernetes

The test uses only the cluster of that file, never the default one of kubectl. It works in a new
namespace, and deletes that at its end. It claims ten volumes of 1 GiB in all. It evicts only its
own pods, and cordons no machine. It prints the writer's longest wait in each step.
"""
import concurrent.futures
import datetime
import json
import os
import pathlib
import re
import secrets
import shutil
import subprocess
import threading
import time

import harness
from harness import keys

KUBECONFIG = os.environ.get("THOLE_KUBECONFIG")
IMAGE = os.environ.get("THOLE_IMAGE")
PATIENCE_S = 600
WAIT_MAX_S = 2  # In an operation that keeps a quorum.
NODES = "app.kubernetes.io/name=thole"


def records_of(output):
    return [(one["offset"], one["data"]) for one in map(json.loads, output.splitlines())]


class Writer:
    """Appends one line after the other through `thole append` in a pod, and times each."""

    def __init__(self, command):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        bufsize=0)
        self.acknowledged = []  # Offset and record.
        self.waits_s = []
        self.is_ending = threading.Event()
        self.result = concurrent.futures.ThreadPoolExecutor(1).submit(self.run)

    def run(self):
        while not self.is_ending.wait(0.02):
            record = f"record {len(self.acknowledged)}"
            begin = time.monotonic()
            self.process.stdin.write(record.encode() + b"\n")
            offset = int(self.process.stdout.readline())
            self.waits_s.append(time.monotonic() - begin)
            self.acknowledged.append((offset, record))
            if self.waits_s[-1] > WAIT_MAX_S / 2:  # To compare with `kubectl logs --timestamps`.
                print(f"a wait of {self.waits_s[-1]:.2f} s ended at {datetime.datetime.now()}",
                      flush=True)

    def wait_for_more(self):
        """Until a record is acknowledged that is sent from now on. Returns the count of waits."""
        count = len(self.waits_s) + 2
        while len(self.waits_s) < count:
            if concurrent.futures.wait([self.result], 0.05).done:
                raise AssertionError(f"the writer has ended: {self.result.exception()}")
        return count

    def stop(self):
        self.is_ending.set()
        self.result.result(PATIENCE_S)

    def close(self):
        self.is_ending.set()
        with self.process:
            self.process.kill()


class Kubernetes(harness.Case):
    def setUp(self):
        if not KUBECONFIG or not IMAGE:
            self.skipTest("THOLE_KUBECONFIG names no cluster, or THOLE_IMAGE no image")
        self.namespace = "thole-test-" + secrets.token_hex(4)
        self.kubectl_words = ["kubectl", "--kubeconfig", KUBECONFIG, "--namespace", self.namespace]
        self.files = pathlib.Path(self.path("kubernetes"))
        shutil.copytree(os.path.join(harness.REPOSITORY, "engine/package/kubernetes"), self.files)
        name, tag = re.fullmatch(r"(.*?)(?::([^:/]+))?", IMAGE).groups("latest")
        self.edit("base/kustomization.yaml", "newName: thole", f"newName: {name}")
        self.edit("base/kustomization.yaml", "newTag: latest", f'newTag: "{tag}"')
        self.edit("base/kustomization.yaml", "namespace: thole", f"namespace: {self.namespace}")
        for overlay in ["base", "five-nodes"]:
            self.edit(f"{overlay}/cluster.ini", ".thole.svc.", f".{self.namespace}.svc.")
        self.addCleanup(self.kubectl, "delete", "namespace", self.namespace, "--ignore-not-found")

    def edit(self, name, old, new):
        text = (self.files / name).read_text(encoding="ascii")
        self.assertIn(old, text)
        (self.files / name).write_text(text.replace(old, new), encoding="ascii")

    def try_kubectl(self, *words, input=""):
        return subprocess.run([*self.kubectl_words, *words], input=input, capture_output=True,
                              text=True, timeout=PATIENCE_S, check=False)

    def kubectl(self, *words, **more):
        done = self.try_kubectl(*words, **more)
        self.assert_exit(done, 0)
        return done.stdout

    def thole(self, *words, pod="client"):
        return self.kubectl("exec", pod, "--", "thole", *words)

    def wait(self, holds, what):
        end = time.monotonic() + PATIENCE_S
        while not holds():
            if time.monotonic() > end:
                self.fail(f"never: {what}\n" + self.kubectl("get", "pods") +
                          self.try_kubectl("logs", "--prefix", "--selector", NODES).stdout)
            time.sleep(1)

    def pods(self):
        found = json.loads(self.kubectl("get", "pods", "--selector", NODES, "--output", "json"))
        return {pod["metadata"]["name"]: pod for pod in found["items"]}

    def wait_ready(self, count):
        def is_ready(pod):
            return "deletionTimestamp" not in pod["metadata"] and any(
                (one["type"], one["status"]) == ("Ready", "True")
                for one in pod["status"].get("conditions", []))
        self.wait(lambda: sum(map(is_ready, self.pods().values())) == count, "the pods are ready")

    def assert_healthy(self, count):
        """All pods are voters, and no container has crashed on the way."""
        self.wait_ready(count)
        self.thole("check", "--wait", "60s")
        members = json.loads(self.thole("member", "list", "--json"))["members"]
        self.assertEqual([member["role"] for member in members], ["voter"] * count)
        for name, pod in self.pods().items():
            self.assertEqual([one["restartCount"] for one in pod["status"]["containerStatuses"]],
                             [0, 0], name)

    def deploy(self, overlay):
        """The first steps of the manual, and a pod for clients."""
        self.kubectl("apply", "--kustomize", self.files / overlay)
        key_file = keys.write(self.path("cluster.keys"), [f"nodes node {secrets.token_hex(32)}"])
        self.kubectl("create", "secret", "generic", "thole-keys", "--from-file", key_file)
        self.kubectl("rollout", "status", "statefulset", "thole", "--timeout", f"{PATIENCE_S}s")
        found = json.loads(self.kubectl("get", "statefulset", "thole", "--output", "json"))
        spec = found["spec"]["template"]["spec"]
        like = spec["containers"][1]
        spec.update(affinity={}, terminationGracePeriodSeconds=1, containers=[{
            "name": "client", "command": ["sleep", "infinity"],
            **{key: like[key] for key in ["image", "imagePullPolicy", "securityContext",
                                          "volumeMounts"]}}])
        self.kubectl("create", "--filename", "-", input=json.dumps(
            {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "client"}, "spec": spec}))
        self.kubectl("wait", "--for", "condition=Ready", "pod/client", "--timeout", "300s")
        self.assert_healthy(3)

    # ---- Steps. Each returns the number of nodes. ----

    def rollout(self):
        self.kubectl("rollout", "restart", "statefulset", "thole")
        self.kubectl("rollout", "status", "statefulset", "thole", "--timeout", f"{PATIENCE_S}s")
        return 3

    def drain(self):
        """Evict each pod as soon as the budget allows it, as `kubectl drain` does."""
        for name in self.pods():
            eviction = json.dumps(
                {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})
            path = f"/api/v1/namespaces/{self.namespace}/pods/{name}/eviction"
            self.wait(lambda path=path, eviction=eviction: self.try_kubectl(
                "create", "--raw", path, "--filename", "-", input=eviction).returncode == 0,
                f"{name} is evicted")
        return 3

    def lost_volume(self):
        """That of the leader. A drain follows at once, which must wait for the new log."""
        before = json.loads(self.thole("member", "list", "--json"))
        name = f"thole-{before['leader']}"
        self.kubectl("delete", "persistentvolumeclaim", f"log-{name}", "--wait=false")
        self.kubectl("delete", "pod", name)
        self.wait(lambda: name in self.pods(), "the pod is created again")
        self.drain()
        self.wait_ready(3)
        after = json.loads(self.thole("member", "list", "--json"))
        self.assertEqual([old["id"] for old, new in zip(before["members"], after["members"])
                          if old["store"] != new["store"]], [before["leader"]])
        return 3

    def growth(self):
        self.kubectl("apply", "--kustomize", self.files / "five-nodes")
        return 5

    def restart_of_all(self):
        self.kubectl("delete", "pods", "--selector", NODES)
        return 5

    def shrinking(self):
        for node in ["5", "4"]:
            self.thole("member", "remove", node)
        self.kubectl("apply", "--kustomize", self.files / "base")
        self.kubectl("delete", "persistentvolumeclaim", "log-thole-4", "log-thole-5")
        return 3

    # ---- Cases. ----

    def test_every_record_outlives_a_rollout_a_drain_a_lost_volume_growth_and_a_restart(self):
        self.edit("base/kustomization.yaml", "# - archiver.yaml", "- archiver.yaml")
        self.deploy("base")
        writer = Writer([*self.kubectl_words, "exec", "--stdin", "client", "--",
                         "thole", "append", "--timeout", f"{PATIENCE_S}s"])
        self.addCleanup(writer.close)
        worst_s = {}
        first = writer.wait_for_more()
        for step in [self.rollout, self.drain, self.lost_volume, self.growth, self.restart_of_all,
                     self.shrinking]:
            self.assert_healthy(step())
            last = writer.wait_for_more()
            worst_s[step.__name__] = max(writer.waits_s[first:last])
            print(f"{step.__name__}: the longest of {last - first} waits took "
                  f"{worst_s[step.__name__]:.2f} s", flush=True)
            first = last
        writer.stop()
        for node in ["1", "2", "3"]:
            self.assertEqual(records_of(self.thole("read", "--json", "--node", node,
                                                   "--linearizable")), writer.acknowledged)
        self.wait(lambda: writer.acknowledged == records_of(self.try_kubectl(
            "exec", "deployment/thole-archive", "--", "thole", "archive", "read", "--json",
            "/var/lib/thole/archive").stdout), "the archive has every record")
        self.assertIn('node="3"', self.kubectl(
            "get", "--raw", f"/api/v1/namespaces/{self.namespace}/pods/thole-3:9701/proxy/metrics"))
        del worst_s["restart_of_all"]
        self.assertLessEqual(max(worst_s.values()), WAIT_MAX_S, worst_s)

    def test_the_overlay_allows_io_uring(self):
        self.deploy("io-uring")
        nodes = json.loads(self.thole("status", "--json"))["nodes"]
        self.assertEqual([node["posix_disk"] for node in nodes], [False] * 3)


if __name__ == "__main__":
    harness.main()
