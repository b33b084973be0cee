"""The shipped kustomization in a real Kubernetes cluster, operated by the recipes of the manual.

A case uses only the cluster of THOLE_KUBECONFIG, never the default one of kubectl. It works in new
namespaces, and deletes them at its end.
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
from harness import manual

KUBECONFIG = os.environ.get("THOLE_KUBECONFIG")
IMAGE = os.environ.get("THOLE_IMAGE")
PATIENCE_S = 600
WAIT_MAX_S = 2  # In an operation that keeps a quorum.
NODES = "app.kubernetes.io/name=thole"
PAGE = "operating/kubernetes.md"

# The only use of Docker in the recipes that run here is `docker run --rm IMAGE key new NAME ROLE`.
DOCKER = 'docker() { echo "$6 $7 $(openssl rand -hex 32)"; }\n'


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


class Case(harness.Case):
    def setUp(self):
        if not KUBECONFIG or not IMAGE:
            self.skipTest("THOLE_KUBECONFIG names no cluster, or THOLE_IMAGE no image")
        harness.need_programs("kubectl", "jq", "openssl")
        self.namespace = "thole-test-" + secrets.token_hex(4)
        self.kubectl_words = ["kubectl", "--kubeconfig", KUBECONFIG, "--namespace", self.namespace]
        self.files = pathlib.Path(self.path("deploy"))
        self.copy_manifests(harness.REPOSITORY, IMAGE)
        self.enable("../one-machine")
        self.addCleanup(self.kubectl, "delete", "namespace", self.namespace,
                        f"{self.namespace}-shop", "--ignore-not-found")

    def copy_manifests(self, source, image, folder="cluster"):
        """`folder` has the settings."""
        shutil.rmtree(self.files, ignore_errors=True)
        shutil.copytree(os.path.join(source, "engine/package/kubernetes"), self.files)
        self.edit(f"{folder}/kustomization.yaml", "namespace: thole",
                  f"namespace: {self.namespace}")
        self.edit(f"{folder}/cluster.ini", ".thole.svc.", f".{self.namespace}.svc.")
        name, tag = re.fullmatch(r"(.*?)(?::([^:/]+))?", image).groups("latest")
        path = self.files / folder / "kustomization.yaml"
        text = re.sub(r"newName: .*", f"newName: {name}", path.read_text("ascii"))
        path.write_text(re.sub(r"newTag: .*", f'newTag: "{tag}"', text), "ascii")

    def edit(self, name, old, new):
        text = (self.files / name).read_text(encoding="ascii")
        self.assertIn(old, text)
        (self.files / name).write_text(text.replace(old, new), encoding="ascii")

    def enable(self, entry, folder="cluster"):
        self.edit(f"{folder}/kustomization.yaml", f"# - {entry}", f"- {entry}")

    def try_kubectl(self, *words, input=""):
        return subprocess.run([*self.kubectl_words, *words], input=input, capture_output=True,
                              text=True, timeout=PATIENCE_S, check=False)

    def kubectl(self, *words, **more):
        done = self.try_kubectl(*words, **more)
        self.assert_exit(done, 0)
        return done.stdout

    def apply(self):
        self.kubectl("apply", "--kustomize", self.files / "cluster")

    def shell(self, script):
        """Run commands of the manual with this case's namespaces and image."""
        for name, own in [("thole", self.namespace), ("shop", f"{self.namespace}-shop")]:
            script = re.sub(rf"(-n |namespace[ /]){name}(?=\s)", rf"\1{own}", script)
        done = subprocess.run(
            ["bash", "-exo", "pipefail", "-c", DOCKER + script.replace("$IMAGE:1", IMAGE)],
            cwd=self.folder, env={**os.environ, "KUBECONFIG": os.path.abspath(KUBECONFIG)},
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=2 * PATIENCE_S,
            check=False)
        self.assert_exit(done, 0)
        return done.stdout

    def follow(self, *words):
        """Run the recipes that have these words, in one shell."""
        return self.shell("".join(manual.recipe(PAGE, one) for one in words))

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
        for line in self.thole("member", "list", "--json").splitlines():
            self.assertEqual([one["role"] for one in json.loads(line)["members"]],
                             ["voter"] * count)
        for name, pod in self.pods().items():
            self.assertEqual([one["restartCount"] for one in pod["status"]["containerStatuses"]],
                             [0, 0], name)

    def stores(self):
        """The ids of the namespace and the claims, but for those that are being deleted."""
        found = [json.loads(self.kubectl("get", "namespace", self.namespace, "--output", "json")),
                 *json.loads(self.kubectl("get", "pvc", "--output", "json"))["items"]]
        return {one["metadata"]["uid"] for one in found
                if "deletionTimestamp" not in one["metadata"]}

    def wait_rollout(self):
        self.kubectl("rollout", "status", "statefulset", "thole", "--timeout", f"{PATIENCE_S}s")

    def findings(self):
        """Those of all groups."""
        done = self.try_kubectl("exec", "client", "--", "thole", "status", "--json")
        return set(re.findall(r'"name": *"(\w+)"', done.stdout)) if done.stdout else None

    def add_archiver(self):
        self.follow("archive-claim.yaml")
        self.enable("archiver.yaml")
        self.apply()

    def deploy(self, level="restricted"):
        """The first steps of the manual, under a pod security level."""
        steps = manual.recipe(PAGE, "docker build")
        steps = steps[steps.index("(umask"):steps.index("echo hello")]
        self.shell(steps.replace(
            "namespace thole\n", "namespace thole\nkubectl label namespace thole "
            f"pod-security.kubernetes.io/enforce={level}\n"))
        self.start_client()
        self.assert_healthy(3)

    def start_client(self):
        """A new pod for commands, which has the present configuration."""
        self.kubectl("delete", "pod", "client", "--ignore-not-found")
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

    def start_writer(self, group=0):
        writer = Writer([*self.kubectl_words, "exec", "--stdin", "client", "--", "thole", "append",
                         "--group", str(group), "--timeout", f"{PATIENCE_S}s"])
        self.addCleanup(writer.close)
        writer.wait_for_more()
        return writer

    def assert_records(self, records, group=0):
        for node in ["1", "2", "3"]:
            self.assertEqual(records_of(self.thole("read", "--json", "--group", str(group),
                                                   "--node", node)), records)

    def wait_archived(self, records, group=0, folders="archive*"):
        script = f"thole archive read --json --group {group} {folders}"
        self.wait(lambda: records == records_of(self.try_kubectl(
            "exec", "deployment/thole-archive", "--", "sh", "-c", script).stdout),
            "the archive has every record")
