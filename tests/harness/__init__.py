"""What the Python tests share. They find this package through PYTHONPATH=tests.

This file has the names that most tests use. The other modules are imported by name:

    commands                 commands that need no running cluster
    help_texts               the commands and flags that `--help` shows
    cluster, changing        nodes as processes, with append() and read(); members that change
    keys, key_files          key files; clients with other keys than their cluster's
    hosts                    nodes with host names, and an /etc/hosts of the test's own
    pods                     nodes that start unattended, with names and changing addresses
    records, library         commands that keep running; the Python binding
    archive                  archivers, and pieces that a test makes itself
    archive_site             the steps of an operator who has an archive
    archive_model            the true history, and which reads an archive must serve
    early                    nodes whose writes a test holds, for early acknowledgements
    languages                programs in Rust, C++, Go and Java
    metrics                  the output and the server of `thole metrics`; Prometheus
    faults, load, history    a cluster under load, and the check of what its clients were told
    network, ethernet        hosts in namespaces; nodes on Ethernet ports of their own
    card                     a NIC with several queues
    ipv6                     clusters on IPv6; hosts without IPv4
    nat                      nodes that are each behind a NAT
    sites                    two sites with a long link between them
    disks/                   damaged logs; slow and failing disks; loop devices
    platforms/               other Debian releases; containers; Kubernetes
"""
import os

from .benchmark import has_records, longer_and_longer, none_was_answered, wait_for_load
from .case import Case
from .cases import main, part, take_option, unsanitized
from .crc import crc32c
from .folders import BUILD, REPOSITORY, import_file, scratch_folder
from .needs import need_bridge, need_io_uring, need_programs, need_root
from .options import GROUPS, IO_FLAGS, LONG, NET, SEED, rng
from .places import HERE, NOBODY, OWN_MOUNTS, PLAIN_USER, Place, thole, together
from .ports import free_ports
from .processes import command_line, is_running, processes_in, thread_names, thread_states
from .waiting import PATIENCE_S, wait_for

# The program under test. main() replaces it by the first argument, so do not import it by name.
THOLE = os.environ.get("THOLE", os.path.join(REPOSITORY, "build-dev", "thole"))

__all__ = [
    "BUILD", "Case", "GROUPS", "HERE", "LONG", "NET", "NOBODY", "OWN_MOUNTS", "PATIENCE_S",
    "PLAIN_USER", "Place", "REPOSITORY", "SEED", "command_line", "crc32c", "free_ports",
    "has_records", "import_file", "is_running", "longer_and_longer", "main", "need_bridge",
    "need_programs", "need_root", "none_was_answered", "part", "processes_in", "rng",
    "scratch_folder", "take_option", "thole", "thread_names", "thread_states", "together",
    "unsanitized", "wait_for", "wait_for_load", "IO_FLAGS", "need_io_uring",
]
