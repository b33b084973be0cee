"""The true history of a cluster, and which reads the pieces on disk must be able to serve.

It looks only at the headers of pieces, and shares no rule with the product.
"""
import dataclasses
import pathlib
import re
import struct

from harness import cluster


@dataclasses.dataclass(frozen=True)
class Record:
    data: str
    time_ns: int


@dataclasses.dataclass(eq=False)
class History:
    """A cluster and all records of each group from offset 0. A restore begins another one."""
    made: cluster.Cluster
    cluster_id: str
    records: list[list[Record]]
    bucket: pathlib.Path
    folders: list[pathlib.Path] = dataclasses.field(default_factory=list)

    def has_written(self, group: int, cluster_id: int) -> bool:
        return int(cluster.Group(self.made, group).cluster_id(self.cluster_id), 16) == cluster_id


@dataclasses.dataclass
class Holdings:
    """What a folder or a log has of one group."""
    offsets: set[int] = dataclasses.field(default_factory=set)
    edges: set[int] = dataclasses.field(default_factory=set)  # Also those of empty pieces.
    histories: set[History] = dataclasses.field(default_factory=set)


def holdings(folder: pathlib.Path, group: int, histories: list[History]) -> Holdings:
    """Of the pieces that one of these histories has written."""
    found = Holdings()
    for path in folder.rglob("*.bak"):
        named = re.search(r"\.(\d{1,2})(\.quiet)?\.bak$", path.name)
        if (int(named[1]) if named else 0) != group:
            continue
        with open(path, "rb") as file:
            cluster_id, first, end = struct.unpack("<QQQ", file.read(40)[16:])
        for history in histories:
            if history.has_written(group, cluster_id):
                found.offsets.update(range(first, end))
                found.edges |= {first, end}
                found.histories.add(history)
    return found


def are_linked(earlier: Holdings, later: Holdings, group: int) -> bool:
    (one,), (other,) = earlier.histories, later.histories
    offset = min(later.edges)
    return one is other or (offset in earlier.offsets & later.offsets
                            and one.records[group][offset] == other.records[group][offset])


def are_in_order(sources: list[Holdings]) -> bool:
    """A bucket that the operator has kept can be newer than the sources after it."""
    ends = [(max(history.cluster_id for history in source.histories), max(source.edges))
            for source in sources if source.histories]
    return ends == sorted(ends)


def obstacles(sources: list[Holdings], group: int, wanted: range) -> set[str]:
    """What may stop a read of these offsets: "gap", "link", both or nothing. Each source counts
    up to where a later one begins."""
    found = set() if are_in_order(sources) else {"link"}
    lacking = set(wanted)
    later = None
    for source in reversed(sources):
        if later is not None and min(later.edges) <= wanted.start:
            break
        if len(source.histories) != 1:
            return {"gap", "link"} if source.histories else found | {"gap"}
        if later is not None and min(later.edges) <= min(source.edges):
            continue
        if later is not None and not are_linked(source, later, group):
            found.add("link")
        lacking -= {one for one in source.offsets if later is None or one < min(later.edges)}
        later = source
    return found | ({"gap"} if lacking else set())
