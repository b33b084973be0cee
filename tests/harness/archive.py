"""Archives: the commands that write and read them, and pieces that a test makes itself."""
import json
import os
import pathlib
import re
import struct

from harness import cluster, crc32c, thole, wait_for

UPLOAD = 'test ! -e down && echo "$1" >>uploaded'
RETENTION = {"size": "16MiB", "storage": "retention = 2MiB\n"}


def lines(count, label="record"):
    """A thousand of these fill a segment."""
    return [f"{label} {number} ".encode().ljust(1000, b"x") for number in range(count)]


def time_text(time_ns: int) -> str:
    return f"@{time_ns // 10**9}.{time_ns % 10**9:09}"


def pieces(folder):
    return sorted(pathlib.Path(folder).rglob("*.bak"), key=lambda path: path.name)


def extent(piece):
    """The first offset of a backup, and the one after its last record."""
    with open(piece, "rb") as file:
        return struct.unpack("<QQ", file.read(40)[24:])


def shorten_names(folder: str) -> None:
    """Leave the folder as version 0.8.0 would have written it."""
    for piece in pieces(folder):
        piece.rename(piece.with_name(re.sub(r"\.\d{20}-\w+-\w+", "", piece.name)))
    for hidden in pathlib.Path(folder).glob(".progress.*"):
        hidden.unlink()


def backup_bytes(first, records, cluster_id=1, version=2):
    """A backup of format 1 or 2, as the manual describes it. `records` are pairs of time and
    bytes."""
    def sealed(data):
        return data + struct.pack("<I", crc32c(data))

    whole = sealed(struct.pack("<8sHB5xQQQ20x", b"THBACKUP", version, 1, cluster_id, first,
                               first + len(records)))
    for offset, (time_ns, data) in enumerate(records, first):
        body = (struct.pack("<Q", time_ns) if version == 2 else b"") + data
        whole += sealed(struct.pack("<4sIQI", b"THRC", len(data), offset, crc32c(body))) + body
    return whole + sealed(struct.pack("<8sQQQ8xI", b"THBACKED", len(records),
                                      sum(len(data) for _, data in records), len(whole),
                                      crc32c(whole)))


class Case(cluster.Light):
    @property
    def archive(self):
        return self.path("the $(archive); 'of' it")

    def one_node(self, **more):
        return self.healthy(**{"count": 1, "groups": 1, **more})[0]

    def write(self, made, *flags, code=0, says=(), folder=None, **more):
        done = thole("archive", "write", "-c", made.path, folder or self.archive, *flags,
                     cwd=self.folder, **more)
        self.assert_exit(done, code, *says)
        return done

    def archiver(self, made, *flags, folder=None, **more):
        """A process that goes on archiving. self.said() returns its messages."""
        with open(self.path("said"), "a", encoding="utf-8") as said:
            return self.background("archive", "write", "-c", made.path, folder or self.archive,
                                   "--every", "20ms", *flags, **{"stderr": said, **more})

    def said(self):
        return pathlib.Path(self.path("said")).read_text(encoding="utf-8")

    def uploaded(self):
        """The pieces for which the command UPLOAD has succeeded."""
        return pathlib.Path(self.path("uploaded")).read_text(encoding="utf-8").splitlines()

    def read(self, *flags, code=0, says=(), sources=None):
        """The lines that `thole archive read` prints."""
        done = thole("archive", "read", *(sources or [self.archive]), *map(str, flags),
                     cwd=self.folder)
        self.assert_exit(done, code, *says)
        return done.stdout.encode().splitlines()

    def records(self, printed):
        """The objects of `--json`, without what only a cluster knows."""
        return [{key: value for key, value in json.loads(line).items()
                 if key != "term"} for line in printed]

    def position(self, log, name="archive"):
        done = thole("position", "-c", log.path, name)
        return int(done.stdout) if done.returncode == 0 else None

    def wait_position(self, log, offset):
        wait_for(lambda: self.position(log) == offset, f"the position is {offset}", self.said)

    def log_start(self, log):
        return json.loads(thole("position", "-c", log.path, "--json").stdout)["log_start_offset"]

    def wait_trimmed(self, made, offset):
        """Until the record at this offset is trimmed."""
        wait_for(lambda: self.log_start(made) > offset, f"offset {offset} is trimmed")

    def fill(self, made, count, *flags, label="record"):
        """Append so many thousand records, and archive each thousand. Returns them."""
        all_lines = lines(count * 1000, label)
        for first in range(0, len(all_lines), 1000):
            made.append(all_lines[first:first + 1000])
            self.write(made, *flags)
        return all_lines

    def warnings(self, log: cluster.Cluster) -> set[str]:
        return set(re.findall(r'"(archive_\w+|reader_passed|reader_threatened)"',
                              json.dumps(log.wait_healthy())))

    def reformat(self, made):
        made.stop()
        for node in made.nodes:
            os.rename(node.data, f"{node.data}.old")
        made.format()
        made.start()
        made.wait_healthy()
