"""`thole init`: what it writes, what it refuses, and the commands that it prints."""
import os
import re
import resource
import shutil
import subprocess
from pathlib import Path

import harness
from harness import Case, thole
from harness.places import OWN_MOUNTS, Place, together

SAMPLE = Path(harness.REPOSITORY, "engine", "package", "cluster.ini")


def printed_commands(done):
    return re.findall(r"(?m)^    (.*)", done.stdout)


def contents(folder):
    """All names below a folder, with the bytes of its files."""
    return {path: path.is_file() and path.read_bytes() for path in Path(folder).rglob("*")}


def key_names(path):
    return [tuple(line.split()[:2]) for line in Path(path).read_text("ascii").splitlines()]


class Init(Case):
    def init(self, *words, **more):
        return thole("init", *words, cwd=self.folder, **more)

    def config(self, path="cluster.ini"):
        return self.object_of(thole("config", "--json", self.path(path)))

    def assert_refused(self, words, code, *said, **more):
        before = contents(self.folder)
        done = self.init(*words, **more)
        self.assert_exit(done, code, *said)
        self.assertEqual((done.stdout, contents(self.folder)), ("", before), words)

    def test_without_arguments_it_writes_one_node_and_a_private_key(self):
        done = self.init(umask=0o022)
        self.assert_exit(done, 0)
        self.assertEqual({path.name: path.stat().st_mode & 0o777 for path in contents(self.folder)},
                         {"cluster.ini": 0o644, "cluster.keys": 0o600})
        config = self.config()
        self.assertEqual([(node["address"], node["data"]) for node in config["nodes"]],
                         [("127.0.0.1:7001", self.path("n1"))])
        self.assertEqual(config["cluster"]["keys"], self.path("cluster.keys"))
        self.assertEqual(config["storage"]["retention_bytes"], 0)
        key, = Path(self.path("cluster.keys")).read_text("ascii").splitlines()
        self.assertRegex(key, r"\Anodes node [0-9a-f]{64}\Z")
        self.assertNotIn(key[-16:], done.stdout + done.stderr)

        os.mkdir(self.path("b"))
        other = Path(self.path("b", "b.ini"))
        done = self.init("--size", "8M", env={**os.environ, "THOLE_CONFIG": "b/b.ini"})
        self.assert_exit(done, 0)
        other.write_text(other.read_text("ascii").replace("# retention", "retention"), "ascii")
        self.assertNotEqual(self.config(other)["storage"]["retention_bytes"], 0)
        self.assertNotEqual(self.config(other)["cluster"]["id"], config["cluster"]["id"])
        self.assertNotIn(key, Path(self.path("b", "cluster.keys")).read_text("ascii"))

    def test_the_nodes_of_a_host_get_the_free_ports(self):
        for number, (typed, addresses) in enumerate([
                ("10.0.0.1 10.0.0.2 10.0.0.1 10.0.0.1:7002",
                 "10.0.0.1:7001 10.0.0.2:7001 10.0.0.1:7003 10.0.0.1:7002"),
                ("fd00::1 [FD00:0::1] [fd00::2]:9", "[fd00::1]:7001 [fd00::1]:7002 [fd00::2]:9"),
                ("localhost LOCALHOST localhost:8", "localhost:7001 LOCALHOST:7002 localhost:8")]):
            os.mkdir(self.path(str(number)))
            done = self.init("-c", f"{number}/c.ini", *typed.split())
            self.assert_exit(done, 0)
            nodes = self.config(f"{number}/c.ini")["nodes"]
            self.assertEqual([node["address"] for node in nodes], addresses.split())
            self.assertEqual(f"{number}/cluster.keys" in done.stdout, "localhost" not in typed)
            started = re.findall(r"start .*--node (\d)", done.stdout)
            self.assertEqual(sorted(map(int, started)), [node["node"] for node in nodes])

    def test_a_wrong_argument_leaves_nothing(self):
        for words, said in [(["127.0.0.1"] * 8, "at most 7"),
                            (["10.0.0.1:7001", "10.0.0.1:7001"], "same address"),
                            (["localhost", "127.0.0.1"], "same address"),
                            (["10.0.0.1", "::1"], "family"), (["3"], "3"), ([""], "address"),
                            (["10.0.0.1:0"], "10.0.0.1:0"), (["10.0.0.1:70000"], "70000"),
                            (["0.0.0.0"], "listen"), (["224.0.0.1"], "multicast"),
                            (["10.0.0.1,10.0.0.2"], "spaces"), (["10.0.0.1:1\n[raft]"], "address"),
                            (["--size", "1MiB"], "size"), (["--retention", "1GiB"], "retention"),
                            (["--groups", "2", "10.0.0.1", "10.0.0.1:7101"], "group"),
                            (["--data", "~/logs"], "not expanded"), (["--data", "a\nb"], "--data"),
                            (["-c", "."], "folder"), (["--sample"], "package")]:
            self.assert_refused(words, 2, said)
        self.assert_refused(["-c", "no/cluster.ini"], 3, "mkdir -p no")

    def test_it_overwrites_nothing(self):
        for name in ["cluster.ini", "cluster.keys"]:
            path = Path(self.path(name))
            for create in [path.touch, lambda path=path: path.symlink_to("nowhere")]:
                create()
                self.assert_refused([], 2, name)
                path.unlink()
        for log in ["n2/log", "n2/group3/log"]:
            os.makedirs(os.path.dirname(self.path(log)))
            Path(self.path(log)).touch()
            self.assert_refused(["127.0.0.1"] * 2, 2, "n2")
            shutil.rmtree(self.path("n2"))

    def test_a_failed_write_leaves_nothing(self):
        for limit, name in [(0, "cluster.keys"), (100, "cluster.ini")]:
            self.assert_refused([], 3, name, preexec_fn=lambda limit=limit: resource.setrlimit(
                resource.RLIMIT_FSIZE, (limit, limit)))

    def test_of_several_at_once_one_writes_both_files(self):
        codes = together(lambda port: self.init(f"127.0.0.1:{port}").returncode, [1, 2, 3, 4])
        self.assertEqual(codes.count(0), 1, codes)
        self.assertEqual(sorted(os.listdir(self.folder)), ["cluster.ini", "cluster.keys"])
        self.assertEqual(self.config()["nodes"][0]["address"], f"127.0.0.1:{codes.index(0) + 1}")

    def test_the_printed_commands_start_a_node_that_accepts_an_added_key(self):
        os.mkdir(self.path("it's a"))
        done = self.init("-c", "it's a/my.ini", "--data=-logs #1", "--size", "8MiB",
                         f"127.0.0.1:{harness.free_ports(1)[0]}")
        self.assert_exit(done, 0)
        script = "\n".join([
            "set -e; trap 'kill $(jobs -p); wait' EXIT",
            *(line.replace(" &", " ".join(["", *harness.IO_FLAGS, "&"]))
              for line in printed_commands(done)),
            """export THOLE_CONFIG="it's a/my.ini"; "$0" key add app writer""",
            'echo hello | THOLE_KEYS=app.keys "$0" append',
            'THOLE_KEYS=none "$0" read || echo refused $?'])
        ran = subprocess.run(["bash", "-c", script, harness.THOLE], cwd=self.folder, text=True,
                             capture_output=True, timeout=4 * harness.PATIENCE_S, check=False)
        self.assert_exit(ran, 0)
        self.assertEqual(ran.stdout.splitlines()[-2:], ["0", "refused 6"])
        self.assertTrue(os.path.exists(self.path("-logs #1", "n1", "log")))


class Package(Case):
    """Folders of the test stand for /etc, /usr/share and /var/lib."""
    GROUP = 4242 if os.geteuid() == 0 else 0  # A user's namespace has no other group.

    def setUp(self):
        super().setUp()
        if subprocess.run([*OWN_MOUNTS, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("this user gets no mount namespace")
        for name in ["etc/thole", "usr/share/thole", "var/lib/thole"]:
            os.makedirs(self.path(name))
        self.etc = Path(self.path("etc", "thole"))
        Path(self.path("etc", "group")).write_text(f"thole:x:{self.GROUP}:\n", "ascii")
        if os.path.exists("/etc/ld.so.cache"):
            shutil.copy("/etc/ld.so.cache", self.path("etc"))
        shutil.copy(SAMPLE, self.path("usr", "share", "thole"))
        shutil.copy(SAMPLE, self.etc)
        self.place = Place([*OWN_MOUNTS, "sh", "-ec", """
            for name in etc usr/share var/lib; do mount --bind $name /$name; done
            cd /etc/thole; exec "$@" """, "sh"])

    def init(self, *words, **more):
        return thole("init", *words, place=self.place, cwd=self.folder, umask=0o077, **more)

    def assert_refused(self, words, said, code=2, **more):
        before = contents(self.etc)
        self.assert_exit(self.init(*words, **more), code, said)
        self.assertEqual(contents(self.etc), before)

    def assert_keys(self, prefix):
        """Each service has a reader's key, which the nodes have too."""
        readers = [f"{prefix}metrics", f"{prefix}archive"]
        self.assertEqual({path.name: path.stat().st_mode & 0o777 for path in self.etc.iterdir()
                          if path.name != "cluster.ini"},
                         {"cluster.keys": 0o640, **{f"{name}.keys": 0o600 for name in readers}})
        nodes = self.etc / "cluster.keys"
        self.assertEqual(nodes.stat().st_gid, self.GROUP or os.getegid())
        self.assertEqual(key_names(nodes),
                         [(f"{prefix}nodes", "node"), *((name, "reader") for name in readers)])
        self.assertEqual(nodes.read_text().splitlines(keepends=True)[1:],
                         [(self.etc / f"{name}.keys").read_text() for name in readers])

    def test_the_sample_gets_keys_once_and_a_cluster_replaces_both(self):
        self.assert_exit(self.init("--sample", "-c", "/etc/thole/cluster.ini"), 0)
        self.assert_keys("sample-")
        self.assertEqual((self.etc / "cluster.ini").read_bytes(), SAMPLE.read_bytes())
        self.assert_refused(["--sample"], ".keys")
        self.assert_refused([], "cluster.ini", code=3, preexec_fn=lambda: resource.setrlimit(
            resource.RLIMIT_FSIZE, (300, 300)))

        done = self.init("10.0.0.1", "10.0.0.2")
        self.assert_exit(done, 0)
        self.assert_keys("")
        config = self.etc / "cluster.ini"
        self.assertEqual(config.stat().st_mode & 0o777, 0o644)
        nodes = self.object_of(thole("config", "--json", config))["nodes"]
        self.assertEqual([node["data"] for node in nodes],
                         ["/var/lib/thole/n1", "/var/lib/thole/n2"])
        for line in ["runuser -u thole -- thole format -c /etc/thole/cluster.ini --node 2",
                     "systemctl enable --now thole@2"]:
            self.assertIn(line, printed_commands(done))
        self.assert_refused([], "cluster.ini")

    def test_a_sample_that_may_be_in_use_stays(self):
        log = Path(self.path("var", "lib", "thole", "n3", "log"))
        log.parent.mkdir()
        log.touch()
        self.assert_refused(["--sample"], "n3")
        log.unlink()
        self.assert_exit(self.init("--sample"), 0)
        for path, more, said in [
                (log, "", "n3"), (self.etc / "cluster.ini", "# Mine.\n", "not a copy"),
                (self.etc / "cluster.keys", f"app writer {'1' * 64}\n", "package made"),
                (self.etc / "cluster.keys", "accept plain reader\n", "package made"),
                (self.etc / "metrics.keys", "", "metrics.keys"),
                (self.etc / "second.ini", "", "second.ini")]:
            before = path.read_text() if path.exists() else None
            path.write_text((before or "") + more)
            self.assert_refused(["--data", "/var/lib/thole/new"], said)
            if before is None:
                path.unlink()
            else:
                path.write_text(before)
        self.assert_exit(self.init(), 0)


if __name__ == "__main__":
    harness.main()
