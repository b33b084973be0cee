"""The shipped kustomization lives through ordinary operations, an upgrade and the repairs.

    THOLE_KUBECONFIG=FILE THOLE_IMAGE=NAME:TAG THOLE_OLD_IMAGE=NAME:TAG ./tests/run.sh -k kubernetes

THOLE_OLD_IMAGE has version 0.9.0. The cases claim 26 volumes of 1 GiB in all, and the largest 12.
They evict only their own pods, and cordon no machine.
"""
import json
import os

import harness
from compat import released
from harness.platforms import kubernetes
from harness.platforms.kubernetes import IMAGE, NODES, WAIT_MAX_S

OLD_IMAGE = os.environ.get("THOLE_OLD_IMAGE")


class Operations(kubernetes.Case):
    # ---- Steps. Each returns the number of nodes. ----

    def rollout(self):
        self.kubectl("rollout", "restart", "statefulset", "thole")
        self.wait_rollout()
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

    def further_sections(self):
        return "".join(f"[node {node}]\naddress = thole-{node}.thole.{self.namespace}.svc."
                       "cluster.local:7001\ndata = /var/lib/thole\n" for node in [4, 5])

    def growth(self):
        self.edit("cluster/cluster.ini", "[storage]", self.further_sections() + "[storage]")
        self.edit("cluster/nodes.yaml", "replicas: 3", "replicas: 5")
        self.apply()
        return 5

    def restart_of_all(self):
        self.kubectl("delete", "pods", "--selector", NODES)
        return 5

    def shrinking(self):
        for node in ["5", "4"]:
            self.thole("member", "remove", node)
        self.edit("cluster/cluster.ini", self.further_sections(), "")
        self.edit("cluster/nodes.yaml", "replicas: 5", "replicas: 3")
        self.apply()
        self.kubectl("delete", "persistentvolumeclaim", "log-thole-4", "log-thole-5")
        return 3

    # ---- Cases. ----

    def test_every_record_outlives_a_rollout_a_drain_a_lost_volume_growth_and_a_restart(self):
        """It prints the writer's longest wait in each step."""
        self.deploy()
        self.add_archiver()
        writer = self.start_writer()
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
        self.assert_records(writer.acknowledged)
        self.wait_archived(writer.acknowledged)
        self.assertIn('node="3"', self.kubectl(
            "get", "--raw", f"/api/v1/namespaces/{self.namespace}/pods/thole-3:9701/proxy/metrics"))
        del worst_s["restart_of_all"]
        self.assertLessEqual(max(worst_s.values()), WAIT_MAX_S, worst_s)

    def test_the_overlay_allows_io_uring_and_an_application_appends_with_its_own_key(self):
        self.enable("../allow-io-uring")
        self.deploy(level="privileged")
        nodes = json.loads(self.thole("status", "--json"))["nodes"]
        self.assertEqual([node["posix_disk"] for node in nodes], [False] * 3)

        self.kubectl("create", "namespace", f"{self.namespace}-shop")
        self.follow("shop.keys")
        shop = ["--namespace", f"{self.namespace}-shop", "exec", "--stdin", "shop", "--", "thole"]
        self.wait(lambda: self.try_kubectl(*shop, "check").returncode == 0, "its key is known")
        self.assertEqual(self.kubectl(*shop, "append", input="order\n"), "0\n")
        self.assert_records([(0, "order")])


class Upgrade(kubernetes.Case):
    def test_0_9_0_upgrades_and_nothing_prunes_or_deletes_its_namespace_or_a_claim(self):
        if not OLD_IMAGE:
            self.skipTest("THOLE_OLD_IMAGE names no image of version 0.9.0")
        released.V0_9_0.check_out(self.path("old"))
        self.copy_manifests(self.path("old"), OLD_IMAGE, "base")
        old_folders = [path.parent.name for path in self.files.glob("*/kustomization.yaml")]
        self.enable("archiver.yaml", "base")
        self.assert_exit(self.apply_and_prune("base"), 0)
        self.shell("docker run --rm $IMAGE:1 key new nodes node >cluster.keys\n"
                   "kubectl -n thole create configmap thole-new-log --from-literal new-log=\n"
                   "kubectl -n thole create secret generic thole-keys --from-file cluster.keys")
        self.wait_rollout()
        self.kubectl("delete", "configmap", "thole-new-log")
        self.start_client()
        self.assertEqual(self.versions(), {"0.9.0"})
        writer = self.start_writer()
        stores = self.stores()
        self.assertEqual(len(stores), 5)

        self.copy_manifests(harness.REPOSITORY, IMAGE)
        self.enable("archiver.yaml")
        for folder in old_folders:
            self.assertIn("From 0.9.0", self.apply_and_prune(folder).stderr)
        self.assertEqual(self.stores(), stores)

        self.follow("last-applied-configuration-")
        self.assert_exit(self.apply_and_prune("cluster"), 0)
        self.wait(self.first_new_pod_shares_no_machine, "a pod is placed, or cannot be")
        writer.wait_for_more()
        self.enable("../one-machine")
        self.assert_exit(self.apply_and_prune("cluster"), 0)
        self.wait_rollout()
        self.assert_healthy(3)
        self.assertNotIn("0.9.0", self.versions())
        writer.wait_for_more()
        writer.stop()
        self.start_client()
        self.assert_records(writer.acknowledged)
        self.wait_archived(writer.acknowledged)
        self.wait(lambda: self.findings() == set(), "status has no finding")

        self.kubectl("delete", "--kustomize", self.files / "cluster")
        self.assertEqual(self.stores(), stores)

    def first_new_pod_shares_no_machine(self):
        """Whether the rollout's first pod has a machine to itself, or waits for one."""
        pods = self.pods()
        first = pods.pop("thole-3", None)
        if first is None or "required" not in json.dumps(first["spec"]["affinity"]):
            return False
        if "nodeName" in first["spec"]:
            self.assertNotIn(first["spec"]["nodeName"],
                             [pod["spec"].get("nodeName") for pod in pods.values()])
        return bool(first["status"].get("conditions"))

    def apply_and_prune(self, folder):
        """As `--prune --all` does, but a label keeps the tool from the rest of the cluster."""
        own = self.files / "own"
        own.mkdir(exist_ok=True)
        (own / "kustomization.yaml").write_text(json.dumps({
            "resources": [f"../{folder}"], "labels": [{"pairs": {"case": self.namespace}}]}))
        return self.try_kubectl("apply", "--kustomize", own, "--prune", "--selector",
                                f"case={self.namespace}")

    def versions(self):
        return {node["version"] for node in json.loads(self.thole("status", "--json"))["nodes"]}


class Repairs(kubernetes.Case):
    """With two groups. A writer appends to group 0, and a named import goes to group 1."""

    def import_lines(self, count):
        lines = "".join(f"line {number}\n" for number in range(count))
        self.kubectl("exec", "--stdin", "client", "--", "thole", "append", "--group", "1",
                     "--session", "import", "--first", "1", input=lines)
        return list(enumerate(lines.splitlines()))

    def import_more(self, records):
        """An archive has no sessions, so this is an ordinary append."""
        self.kubectl("exec", "--stdin", "client", "--", "thole", "append", "--group", "1",
                     input="more\n")
        return [*records, (len(records), "more")]

    def rename_claims(self, old, new):
        self.kubectl("delete", "statefulset", "thole", "--cascade=foreground")
        self.edit("cluster/nodes.yaml", f"name: {old}\n", f"name: {new}\n")
        self.edit("cluster/nodes.yaml", f"{{name: {old},", f"{{name: {new},")
        self.apply()

    def wait_without_log(self, *names):
        """A pod says this after twice the time in which its node would have begun a log."""
        for name in names:
            self.wait(lambda name=name: "waits to join" in self.try_kubectl("logs", name).stdout,
                      f"{name} waits")
        self.wait_ready(0)

    def other_claims_begin_no_log(self, writer):
        self.rename_claims("log", "other")
        self.wait_without_log("thole-1", "thole-2", "thole-3")
        self.wait(lambda: "thole-new-log" in self.kubectl("logs", "thole-1"), "the node says why")
        self.wait(lambda: self.findings() == {"new_log_forbidden"}, "status says why")
        self.rename_claims("other", "log")
        self.assert_healthy(3)
        writer.wait_for_more()

    def logs_grow(self, writer):
        self.edit("cluster/cluster.ini", "size = 128MiB", "size = 160MiB")
        self.follow("offline() {", "log resize")
        self.assert_healthy(3)
        status = json.loads(self.thole("status", "--json", "--group", "1"))
        self.assertGreater(min(node["log_room_bytes"] for node in status["nodes"]), 128 << 20)
        writer.wait_for_more()

    def backup_spares_the_node(self):
        """It is larger than its buffer, and the node calls its limit tight."""
        self.assertIn("is tight", self.kubectl("logs", "thole-1"))
        self.kubectl("exec", "client", "--", "sh", "-c",
                     "yes $(printf %01000d 0) | head -n 80000 | thole append --group 0 | wc -l")
        size = self.kubectl("exec", "thole-1", "--", "sh", "-c", "thole backup --group 0 | wc -c")
        self.assertGreater(int(size), 80000000)
        self.assert_healthy(3)

    def lose_volumes(self, *nodes):
        names = [f"thole-{node}" for node in nodes]
        self.kubectl("delete", "pvc", *(f"log-{name}" for name in names), "--wait=false")
        self.kubectl("delete", "pods", *names)
        self.wait_without_log(*names)

    def create_cluster(self, source):
        self.follow("offline() {", "openssl rand", source, "tar x", "delete pods")
        self.wait_ready(3)
        self.start_client()
        self.assert_healthy(3)

    def test_every_record_outlives_other_claims_a_resize_a_lost_majority_and_a_restore(self):
        self.edit("cluster/cluster.ini", "[cluster]\n", "[cluster]\ngroups = 2\n")
        self.edit("cluster/cluster.ini", "size = 256MiB", "size = 128MiB")
        self.edit("cluster/nodes.yaml", "{memory: 512Mi}", "{memory: 256Mi}")
        self.deploy()
        self.add_archiver()
        imported = self.import_lines(100)
        writer = self.start_writer()
        self.other_claims_begin_no_log(writer)
        self.logs_grow(writer)
        writer.stop()
        self.assert_records(writer.acknowledged)
        self.assert_records(imported, group=1)

        self.lose_volumes(1, 2)
        self.create_cluster("thole recover")
        imported = self.import_lines(150)  # The session has survived, so no line is doubled.
        self.assert_records(writer.acknowledged)
        self.assert_records(imported, group=1)

        self.wait_archived(writer.acknowledged)
        self.wait_archived(imported, group=1)
        self.lose_volumes(1, 2, 3)
        self.create_cluster("archive* -o")
        self.assert_records(writer.acknowledged)
        self.assert_records(imported, group=1)
        self.wait_archived(self.import_more(imported), 1, folders="$(ls -d archive* | tail -1)")

        self.backup_spares_the_node()


if __name__ == "__main__":
    harness.main()
