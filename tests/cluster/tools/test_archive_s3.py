"""Follows docs/operating/archive.md against SeaweedFS on loopback.

Its program `weed` must be in PATH: `micromamba create -p DIR -c conda-forge seaweedfs`. The scratch
folder stands in for /etc and /var/lib, and the test starts the archiver as the service would.
"""
import hashlib
import http.server
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import threading

import harness
from harness import archive, manual, thole, wait_for
from harness.archive import lines, pieces
from harness.records import renamed

STAND_INS = "apt() { :; }; systemctl() { :; }\n"
IDENTITIES = {"identities": [{
    "name": "thole", "actions": ["Admin", "Read", "Write", "List"],
    "credentials": [{"accessKey": "ACCESS_KEY", "secretKey": "SECRET_KEY"}]}]}


class ObjectsOnly(http.server.BaseHTTPRequestHandler):
    """S3 for a key that may store and look up objects, and nothing else."""
    protocol_version = "HTTP/1.1"

    def reply(self, code, length=0):
        self.send_response_only(code)
        self.send_header("Content-Length", str(length))
        if code == 200:
            digest = hashlib.md5(self.server.objects[self.path.partition("?")[0]]).hexdigest()
            self.send_header("ETag", f'"{digest}"')
            self.send_header("Last-Modified", self.date_time_string())
        self.end_headers()

    def do_HEAD(self):
        found = self.server.objects.get(self.path)
        self.reply(*(200, len(found)) if found is not None else (404,))

    def do_PUT(self):
        name = self.path.partition("?")[0]
        body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
        if name.endswith(".zst"):
            self.server.objects[name] = body
        self.reply(200 if name in self.server.objects else 403)


class ObjectStore(archive.Case):
    @property
    def archive(self):
        return self.path("thole-archive")

    def start_store(self):
        ports = [f"-{name}={port}" for name, port in zip(
            ["s3.port", "s3.port.grpc", "master.port", "master.port.grpc", "volume.port",
             "volume.port.grpc", "filer.port", "filer.port.grpc"], self.ports)]
        with open(self.path("store.log"), "a", encoding="utf-8") as log:
            store = self.background(
                "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=store", "-s3",
                "-s3.config=identities.json", "-master.volumeSizeLimitMB=64", "-volume.max=100",
                "-master.telemetry=false", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock",
                "-filer.localSocket=filer.sock", *ports, program="weed", stdout=log, stderr=log)
        wait_for(lambda: subprocess.run(
            ["rclone", "lsd", "--retries=1", "--low-level-retries=1", "--s3-provider=Other",
             f"--s3-endpoint={self.endpoint}", "--s3-access-key-id=ACCESS_KEY",
             "--s3-secret-access-key=SECRET_KEY", ":s3:"], capture_output=True,
            env=self.environment).returncode == 0,
            "the store answers", pathlib.Path(self.path("store.log")).read_text)
        return store

    def follow(self, words, without="\n"):
        """Run the recipe that has these words, except for a line that begins with `without`."""
        text, = [one for one in manual.recipes("operating/archive.md") if words in one]
        text = "".join(line for line in text.splitlines(True) if not line.startswith(without))
        text = text.replace("/etc/", f"{self.folder}/etc/").replace("/var/lib", self.folder)
        done = thole("-ec", STAND_INS + text.replace("https://s3.example.com", self.endpoint),
                     program="bash", cwd=self.folder, env=self.environment)
        self.assert_exit(done, 0)
        return done

    def set_up(self):
        self.ports = harness.free_ports(8)
        self.endpoint = f"http://127.0.0.1:{self.ports[0]}"
        self.environment = {
            "HOME": self.folder, "RCLONE_CONFIG": self.path("etc", "thole", "rclone.conf"),
            "PATH": f"{os.path.dirname(os.path.abspath(harness.THOLE))}:{os.environ['PATH']}"}
        os.makedirs(self.path("etc", "thole"))
        os.mkdir(self.path("store"))
        pathlib.Path(self.path("identities.json")).write_text(json.dumps(IDENTITIES), "ascii")

    def test_records_return_from_s3_after_its_outage_and_restore_to_before_a_bad_write(self):
        harness.need_programs("weed", "rclone", "zstd", "jq")
        self.set_up()
        store = self.start_store()
        made = self.one_node(size="16MiB", storage="retention = 8MiB\n")
        made.append(lines(2000, "before the upload is set up"))
        self.write(made)
        self.follow("apt install")
        settings = pathlib.Path(self.path("etc/systemd/system/thole-archive.service.d/s3.conf"))
        options = shlex.split(re.search("UPLOAD=(.*)", settings.read_text("ascii"))[1])
        self.archiver(made, *options, "--every", "300ms", env=self.environment)
        for turn in range(2, 7):
            made.append(lines(2000, turn))
            if turn == 3:
                wait_for(lambda: "--then has failed" in self.said(), "an upload fails", self.said)
                self.assertEqual(self.position(made), 4000)
                store = self.start_store()
            self.wait_position(made, 2000 * turn)
            if turn == 2:
                store.kill()
                store.wait()
        bad = made.append(["DROP TABLE orders", "and more"], "--atomic")[0]
        made.append(["later"])
        self.wait_position(made, bad + 3)
        records = self.records(self.read("--json"))
        self.assertEqual(len(records), bad + 3)
        gone = pieces(self.archive)[-1]
        gone.rename(self.path("aside"))  # Its upload must not replace the object by an empty one.
        self.assertNotEqual(thole(str(gone), program=options[0].partition("=")[2],
                                  env=self.environment).returncode, 0)
        os.rename(self.path("aside"), gone)
        for _ in range(2):
            self.assertEqual(self.follow("rclone copy s3:").stderr, "")
        self.assertEqual([piece.read_bytes() for piece in pieces(self.path("fetched"))],
                         [piece.read_bytes() for piece in pieces(self.archive)])
        new = renamed(self.cluster(1, groups=1, size="32MiB"))
        pathlib.Path(self.path("new.ini")).write_text(
            pathlib.Path(new.path).read_text("ascii").replace("= n1", f"= {new[1].data}"), "ascii")
        shutil.copy(new.keys_path, self.folder)
        self.follow("DROP TABLE")
        new.start()
        self.assertEqual(self.records(new.read("--json")), records[:bad])
        self.follow("folder.conf")
        settings = pathlib.Path(self.path("etc/systemd/system/thole-archive.service.d/folder.conf"))
        folder = re.search("FOLDER=(.*)", settings.read_text("ascii"))[1]
        new.append(["after the restore"])
        self.write(new, *options, folder=folder, env=self.environment)
        self.assertIn(pieces(folder)[-1].name, thole("ls", "s3:history/orders-restored",
                                                     program="rclone", env=self.environment).stdout)
        self.assertEqual(self.read("--from", bad, sources=["fetched", folder]),
                         [b"after the restore"])

    def test_the_upload_creates_no_bucket(self):
        harness.need_programs("rclone", "zstd")
        self.set_up()
        server = http.server.ThreadingHTTPServer(("127.0.0.1", self.ports[0]), ObjectsOnly)
        server.objects = {}
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        made = self.one_node()
        self.fill(made, 1)
        self.follow("apt install", without="rclone mkdir")
        made.append(["later"])
        self.write(made, "--then", self.path("etc", "thole", "upload"), env=self.environment)
        self.assertEqual([name.rpartition("/")[2] for name in sorted(server.objects)],
                         [f"{piece.name}.zst" for piece in pieces(self.archive)])


if __name__ == "__main__":
    harness.main()
