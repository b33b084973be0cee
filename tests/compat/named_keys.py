"""Clusters whose files name their key file, because version 0.9.0 does not find it by itself."""
import os
import pathlib

import harness
from harness import keys

SETTING = "keys = cluster.keys\n"


def name_keys(made):
    """Add the setting to every configuration of a cluster, and to those that it writes later. A
    program that starts meanwhile reads a whole file."""
    made.keys_setting = SETTING
    for path in list(pathlib.Path(made.folder).glob("*.ini*")):
        new = pathlib.Path(made.folder, "new")
        new.write_text(path.read_text("ascii").replace("[cluster]\n", f"[cluster]\n{SETTING}"),
                       "ascii")
        os.replace(new, path)
    return made


class Case(harness.Case):
    """Stands before a base class that makes clusters. One with `keys=()` gets no setting."""

    def cluster(self, *arguments, **more):
        made = super().cluster(*arguments, **{"keys": keys.ALL, **more})
        return name_keys(made) if os.path.exists(made.keys_path) else made
