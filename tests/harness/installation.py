"""`meson install` into a scratch folder."""
import json
import subprocess
from pathlib import Path

from harness import BUILD


def install(root, with_java=False):
    """The test must depend on `installed_targets`, and for Java also on `java_targets`."""
    plan = json.loads(Path(BUILD, "meson-info", "intro-install_plan.json").read_bytes())
    tags = {one["tag"] for files in plan.values() for one in files.values()}
    assert None not in tags, "an installed file has no install_tag"
    # Without --no-rebuild this would start ninja, which may already run in that folder.
    subprocess.run(["meson", "install", "-C", BUILD, "--no-rebuild", "--quiet", "--destdir", root,
                    "--tags", ",".join(tags if with_java else tags - {"java"})],
                   check=True, timeout=600)
