"""No routine step with the Kubernetes manifests destroys records.

These cases read the files, so they need neither kubectl nor a cluster. platforms/test_kubernetes.py
applies them.
"""
import pathlib
import re

import harness

FILES = pathlib.Path(harness.REPOSITORY, "engine/package/kubernetes")
# With the archiver, each of them listed a claim. Three also listed the namespace.
FOLDERS_OF_0_9_0 = ["base", "five-nodes", "install", "io-uring", "offline"]


def active(path):
    return re.sub(r"(?m)\s*#.*", "", path.read_text("ascii"))


def entries(path):
    """The files and folders that a kustomization lists, or offers in a comment."""
    return re.findall(r"(?m)^  (?:# )?- ([^:#\n]+?)(?: #.*)?$", path.read_text("ascii"))


class Manifests(harness.Case):
    def test_no_folder_lists_a_namespace_or_a_claim(self):
        listed = sorted(FILES.glob("*/*.yaml"))
        self.assertIn(FILES / "cluster/archiver.yaml", listed)
        for path in listed:
            self.assertNotRegex(active(path), r"kind: (Namespace|PersistentVolume)", path)
            self.assertNotRegex(active(path), r"when(Deleted|Scaled): Delete", path)
        for path in FILES.glob("*/kustomization.yaml"):
            for entry in entries(path):
                found = (path.parent / entry).resolve()
                self.assertIn(found / "kustomization.yaml" if found.is_dir() else found, listed)

    def test_each_folder_of_0_9_0_fails_to_apply(self):
        """To some tools a folder without a kustomization is one without objects."""
        for name in FOLDERS_OF_0_9_0:
            [path] = (FILES / name).iterdir()
            self.assertEqual(path.name, "kustomization.yml")
            self.assertEqual([(path.parent / entry).exists() for entry in entries(path)], [False])

    def test_voters_share_a_machine_only_with_the_overlay(self):
        self.assertRegex(
            " ".join(active(FILES / "cluster/nodes.yaml").split()),
            "podAntiAffinity: requiredDuringSchedulingIgnoredDuringExecution: - topologyKey: "
            "kubernetes.io/hostname labelSelector: matchLabels: app.kubernetes.io/name: thole ")
        for path in FILES.glob("*/kustomization.yaml"):
            self.assertNotIn("one-machine", active(path))
            self.assertEqual("affinity" in active(path), path.parent.name == "one-machine", path)


if __name__ == "__main__":
    harness.main()
