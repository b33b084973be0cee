"""The Debian packages: built by the Containerfile, and used in a clean Debian and in its image.
"""
import glob
import json
import os
import re
import shutil
import signal
import unittest

import harness
from harness import REPOSITORY, metrics
from harness.languages import first_program
from harness.platforms import containers, debian_packages, debian_root
from harness.commands import is_optimized_at_link_time
from harness.platforms.debian_root import APART, run

# Make the folder $0 the root, and start systemd. It gets a control group of its own, and ends
# with the unit test.service.
BOOT = """
set -e
echo 0 >"$THOLE_CGROUP/cgroup.procs"
exec unshare --cgroup sh -c '
    set -e
    mount --bind "$0" "$0"
    cd "$0"
    mount -t proc proc proc
    mount -t sysfs sysfs sys
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    mount -t tmpfs tmpfs run
    ip link set lo up
    pivot_root . mnt
    umount -l mnt
    mount --make-rshared /  # As on a real machine. Otherwise no service gets its credentials.
    exec env --ignore-environment container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin \\
        /lib/systemd/systemd --unit=test.service' "$0"
"""
UNIT = """
[Service]
Type=oneshot
ExecStart=/bin/bash -e /test.sh
StandardOutput=append:/test.out
StandardError=inherit
ExecStopPost=/bin/sh -c 'echo $EXIT_STATUS >/test.code; systemctl exit --force'
"""

CLUSTER = """
rm -rf /var/lib/thole/*
export THOLE_CONFIG=/etc/thole/cluster.ini
for node in 1 2 3; do
    runuser -u thole -- thole format --node $node
done
systemctl enable --now thole@1 thole@2 thole@3
until thole check; do sleep 0.5; done
cd /home/user
"""

PYTHON = """
import thole
with thole.Client("/etc/thole/cluster.ini", session="python") as log:
    log.append(b"from Python")
    print(sum(record.data == b"from Python" for record in log.read(linearizable=True)))
"""

LINK = r"""
set -e
cd "$(mktemp -d)"
printf '[cluster]\nid = 1\n[node 1]\naddress = 127.0.0.1:7001\ndata = n1\n' >cluster.ini
printf '[storage]\ndurability = memory\nsize = 32MiB\nsegment = 1MiB\n' >>cluster.ini
thole start --node 1 --net memif:link >said 2>&1 &
trap 'kill $!' EXIT
until grep -qs serving said; do kill -0 $!; sleep 0.1; done
THOLE_NET=memif:link /usr/bin/python3 -c '
import thole
print("offset", thole.Client("cluster.ini").append(b"bypass"))'
"""

# mypy --strict reports the last line only if it finds the types of the package.
TYPED_PYTHON = """
import asyncio
import thole

async def append() -> int | None:
    async with thole.AsyncClient("/etc/thole/cluster.ini") as log:
        return await log.append(b"typed")

print("offset", asyncio.run(append()))
wrong: int = thole.version()
"""

# Follows the comment of the unit, and undoes that for the next case.
KEYS = """
cd /etc/thole
cp cluster.ini /run/cluster.ini
settings=/run/systemd/system/thole-metrics.service.d
trap 'cp /run/cluster.ini /etc/thole; rm /etc/thole/*.keys' EXIT
thole key new nodes node --output cluster.keys
thole key new metrics reader --output metrics.keys
cat metrics.keys >>cluster.keys
chown thole cluster.keys
sed -i '/^.cluster.$/a keys = cluster.keys' cluster.ini
mkdir -p $settings
sed -n '/has keys/,$s/^#     //p' /lib/systemd/system/thole-metrics.service >$settings/keys.conf
systemctl daemon-reload
"""

SCRAPE = """
systemctl start thole-metrics
curl --silent --fail --retry 60 --retry-delay 1 --retry-connrefused --output /scrape \\
    http://127.0.0.1:9701/metrics || { journalctl --unit thole-metrics; exit 1; }
systemctl stop thole-metrics
test "$(systemctl show --value --property Result thole-metrics)" = success
"""

CMAKE = """
set -e
cd "$(mktemp -d)"
cat >CMakeLists.txt <<END
cmake_minimum_required(VERSION 3.16)
project(example C)
find_package(thole REQUIRED)
add_executable(example /usr/share/doc/libthole-dev/examples/example.c)
target_link_libraries(example PRIVATE thole::thole)
END
cmake . && make && ldd example
"""

CONTAINERFILE = "engine/package/Containerfile"
# Prints each call with its Compose file and its input.
DOCKER = 'docker() { echo "$*|${COMPOSE_FILE-}|$(cat)"; }\n'


def install_packages(group):
    """Install a group of tests/packages.sh on this machine."""
    run("bash", "-c", f'source tests/packages.sh; packages_install "${{{group}[@]}}"',
        cwd=REPOSITORY)


class Packages(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        debian_root.skip_unless_possible()
        install_packages("packages_package_test")
        cls.folder = harness.scratch_folder(cls.addClassCleanup)
        clone = os.path.join(cls.folder, "clone")
        cls.root = os.path.join(cls.folder, "root")
        run("git", "clone", "--quiet", REPOSITORY, clone)
        debian_root.make(cls.root, debian_packages.own_release())
        cls.stages = containers.build(os.path.join(clone, CONTAINERFILE), clone, cls.root)
        shutil.copytree(f"{cls.stages['build'].root}/packages", f"{cls.folder}/packages")
        cls.packages = sorted(glob.glob(os.path.join(cls.folder, "packages", "*.deb")))
        cls.make_root()

    @classmethod
    def make_root(cls):
        shutil.copytree(os.path.join(cls.folder, "packages"), os.path.join(cls.root, "packages"))
        cls.enter("apt-get update && apt-get install -y "
                  "/packages/*.deb cmake curl gcc libc6-dev make pkg-config "
                  "default-jdk-headless golang-go", network="machine")
        cls.enter("useradd --create-home user")

    @classmethod
    def enter(cls, script, network="none"):
        return debian_root.enter(cls.root, script, network)

    def boot(self, script):
        """Run a script there as a service of systemd; returns what it prints."""
        with open("/proc/mounts", encoding="utf-8") as file:
            cgroups = [line.split()[1] for line in file if line.split()[2] == "cgroup2"]
        if not cgroups or not os.access(cgroups[0], os.W_OK):
            self.skipTest("systemd needs control groups (version 2) that can be written")
        cgroup = os.path.join(cgroups[0], f"thole-test-{os.getpid()}")
        os.mkdir(cgroup)
        self.addCleanup(lambda: [os.rmdir(folder)
                                 for folder, _, _ in os.walk(cgroup, topdown=False)])
        for name, text in {"test.sh": script, "etc/systemd/system/test.service": UNIT,
                           "test.out": "", "test.code": "the script did not end"}.items():
            with open(os.path.join(self.root, name), "w", encoding="ascii") as out:
                out.write(text)
        run(*APART, "--net", "--ipc", "--uts", "sh", "-c", BOOT, self.root,
            env={**os.environ, "THOLE_CGROUP": cgroup})
        with open(os.path.join(self.root, "test.out"), encoding="utf-8") as file:
            said = file.read()
        with open(os.path.join(self.root, "test.code"), encoding="utf-8") as file:
            self.assertEqual(file.read(), "0\n", said)
        return said

    def test_the_steps_of_the_manual_run_three_nodes_in_containers(self) -> None:
        with open(f"{REPOSITORY}/docs/operating/containers.md", encoding="utf-8") as file:
            steps = file.read().split("\n\n")[2]
        build, *calls = [line.split("|") for line in run("sh", "-c", DOCKER + steps).splitlines()]
        compose = containers.Compose(os.path.join(REPOSITORY, calls[0][1]), self.stages["image"],
                                     harness.scratch_folder(self.addCleanup))
        self.addCleanup(compose.close)
        for service in compose.services.values():
            self.assertEqual(build[0], f"build --file {CONTAINERFILE} --tag {service['image']} .")

        def output(words: str, stdin: str = "") -> str:
            done = compose.run(*words.split(), stdin=stdin)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            return done.stdout
        for call, _, stdin in calls:
            if call == "compose up --detach":
                compose.up()
            else:
                said = output(re.sub("^compose run --rm (-T )?", "", call), stdin)
        self.assertEqual(said, "hello\n")
        for name, number in ("node1", signal.SIGTERM), ("node2", signal.SIGKILL):
            self.assertEqual(compose.stop(name, number) == 0, number == signal.SIGTERM)
            for node in "node1", "node2", "node3":
                self.assertEqual(compose.is_healthy(node), node != name)
            self.assertIn("on the host", output(f"{name} doctor --node {name[-1]}"))
            output("client append", name)
            compose.up()
            output("client check --wait 60s")
        self.assertEqual(output("client read").split(), ["hello", "node1", "node2"])
        demo = compose.run("node1", "demo", "--out", "demo", "--duration=1s", "--log-size=64MiB")
        self.assertIn("RESULT:", demo.stdout, demo.stderr)
        output("node1 report demo")

    def test_cmake_finds_the_library(self) -> None:
        self.assertIn("libthole.so.0 => /", self.enter(CMAKE))

    def test_program_is_optimized_at_link_time(self):
        self.assertTrue(is_optimized_at_link_time(os.path.join(self.root, "usr/bin/thole")))

    def test_there_are_six_of_which_lintian_says_nothing(self):
        names = [os.path.basename(path).split("_")[0] for path in self.packages]
        self.assertEqual(names, ["libthole-dev", "libthole-dpdk0", "libthole-java", "libthole0",
                                 "python3-thole", "thole"])
        self.assertEqual(run("lintian", "--allow-root", "--fail-on", "error,warning",
                             *self.packages), "")

    def test_the_packages_and_what_they_install_tell_the_version_of_the_source(self):
        version = re.search(r"^  version: '(.*)',$", run("git", "show", "HEAD:meson.build",
                                                         cwd=REPOSITORY), re.MULTILINE).group(1)
        for path in self.packages:
            self.assertEqual(run("dpkg-deb", "--field", path, "Version").split("~git")[0], version)
        said = self.enter("""
            set -e
            thole version | sed -n 's/^thole //p'
            pkg-config --modversion libthole
            /usr/bin/python3 -c 'import thole; print(thole.version())'""")
        self.assertEqual(said.split(), [version] * 3)

    def test_an_ordinary_user_runs_the_demo(self):
        # On a busy machine the run may be invalid, which is exit code 1.
        said = self.enter("cd /home/user && { runuser -u user -- thole demo --duration 1s "
                          "--log-size 64MiB || [ $? -eq 1 ]; }")
        self.assertRegex(said, r"[1-9][0-9]* acknowledged.*, 0 lost")

    def test_the_service_runs_the_sample_cluster_for_shell_c_and_python(self):
        said = self.boot(CLUSTER + f"""
            seq 1001 1010 | runuser -u user -- thole append
            runuser -u user -- thole read
            cc /usr/share/doc/libthole-dev/examples/example.c \\
                $(pkg-config --cflags --libs libthole) -o example
            runuser -u user -- ./example $THOLE_CONFIG c 100
            runuser -u user -- /usr/bin/python3 -c '{PYTHON}'""")
        self.assertIn("\n".join(map(str, [*range(10), *range(1001, 1011)])), said)
        self.assertIn("100 committed now, 0 not; 100 found in the log", said)
        self.assertEqual(said.splitlines()[-1], "1")

    def test_the_first_programs_in_go_and_java_run_with_the_packages(self) -> None:
        home = os.path.join(self.root, "home/user")
        shutil.copytree(f"{self.folder}/clone/engine/go", f"{home}/module")
        for language, name in ("go", "main.go"), ("java", "Hello.java"):
            with open(os.path.join(home, name), "w", encoding="utf-8") as out:
                out.write(first_program(language))
        said = self.boot(CLUSTER + """
            cp $THOLE_CONFIG .
            runuser -u user -- sh -ec '
                go mod init user; go mod edit -replace thole.example/thole=./module; go mod tidy
                go run main.go
                java -cp /usr/share/java/thole.jar Hello.java
                java -Djava.library.path=/nowhere -cp /usr/share/java/thole.jar Hello.java'""")
        self.assertEqual(said.splitlines()[-3:], [f"durable at {offset}" for offset in range(3)])

    def test_only_the_package_for_dpdk_ports_gives_the_library_dpdk(self):
        for name, needs_dpdk in ("libthole0", False), ("libthole-dpdk0", True):
            [path] = glob.glob(os.path.join(self.folder, "packages", f"{name}_*.deb"))
            self.assertEqual("librte-" in run("dpkg-deb", "--field", path, "Depends"), needs_dpdk)
        self.assertIn("offset 0", self.enter(LINK))

    def test_the_python_package_has_asyncio_and_types(self) -> None:
        said = self.boot(CLUSTER + f"runuser -u user -- /usr/bin/python3 -c '{TYPED_PYTHON}'")
        self.assertEqual(said.splitlines()[-1], "offset 0")
        # As for any installed package, mypy requires py.typed of one that is in PYTHONPATH.
        installed = os.path.join(self.root, "usr/lib/python3/dist-packages")
        done = harness.HERE.run("mypy", "--strict", "-c", TYPED_PYTHON, cwd=self.folder, text=True,
                                capture_output=True, env={**os.environ, "PYTHONPATH": installed})
        self.assertEqual(re.findall(r": error: .*\[(.*)\]", done.stdout), ["assignment"],
                         done.stdout + done.stderr)

    def scrape(self, script: str) -> metrics.Samples:
        """Run a script that starts the cluster. The metrics service must then see all nodes."""
        self.boot(script + SCRAPE)
        with open(os.path.join(self.root, "scrape"), encoding="utf-8") as file:
            samples = metrics.Samples(file.read())
        self.assertEqual(samples.by("node", "node_up"), {"1": 1, "2": 1, "3": 1})
        return samples

    def test_the_metrics_service_has_what_the_alert_rules_and_the_dashboard_use(self) -> None:
        samples = self.scrape(CLUSTER + """
            test "$(systemctl is-enabled thole-metrics)" = disabled
            seq 10 | thole append
            thole position billing 5""")
        folder = os.path.join(self.root, "usr/share/thole/monitoring")
        run(metrics.program("promtool"), "check", "rules", os.path.join(folder, "alerts.yml"))
        with open(os.path.join(folder, "alerts.yml"), encoding="utf-8") as file:
            rules = file.read()
        with open(os.path.join(folder, "dashboard.json"), encoding="utf-8") as file:
            panels = json.load(file)["panels"]
        queries = " ".join(target["expr"] for panel in panels for target in panel["targets"])
        names = {*samples.types, *(name for name, _ in samples.values)}
        for text in (rules, queries):
            used = set(re.findall(r"\bthole_\w+", text))
            self.assertTrue(used)
            self.assertEqual(used - names, set())

    def test_the_metrics_service_reaches_a_cluster_with_keys(self) -> None:
        self.assertIn("thole_seal_rx_plain_total", self.scrape(KEYS + CLUSTER).types)

    def test_the_archive_service_copies_the_records_with_its_key(self) -> None:
        self.boot(KEYS + CLUSTER + """
            test "$(systemctl is-enabled thole-archive)" = disabled
            cp /etc/thole/metrics.keys /etc/thole/archive.keys
            settings=/run/systemd/system/thole-archive.service.d
            mkdir -p $settings
            sed -n 's/^#     //p' /lib/systemd/system/thole-archive.service >$settings/keys.conf
            systemctl daemon-reload
            seq 10 | thole append
            systemctl start thole-archive
            timeout 60 sh -c 'until [ "$(thole position archive)" = 10 ]; do sleep 1; done' ||
                { journalctl --unit thole-archive; exit 1; }
            test "$(thole archive read /var/lib/thole-archive)" = "$(seq 10)"
            systemctl stop thole-archive
            test "$(systemctl show --value --property Result thole-archive)" = success""")

    def test_an_upgrade_restarts_a_running_metrics_service_and_no_node(self) -> None:
        self.boot(CLUSTER + """
            pid() { systemctl show --value --property MainPID $1; }
            dpkg --install /packages/thole_*.deb
            test $(pid thole-metrics) = 0
            systemctl start thole-metrics
            node=$(pid thole@1) metrics=$(pid thole-metrics)
            dpkg --install /packages/thole_*.deb
            systemctl is-active thole-metrics
            test $(pid thole-metrics) != $metrics
            test $(pid thole@1) = $node""")

    def test_a_removed_package_leaves_its_logs_and_no_service(self):
        said = self.boot(CLUSTER + """
            systemctl start thole-metrics
            apt-get purge -y thole
            test ! -e /etc/thole
            test -z "$(systemctl list-units --plain --no-legend --state=active 'thole*')"
            dpkg --install /packages/thole_*.deb
            thole log verify /var/lib/thole/n1""")
        self.assertIn("n1/log: clean", said)

    def test_every_port_has_its_driver(self):
        self.enter("""
            set -e
            runuser -u user -- thole floor net --net ring --duration 100ms
            runuser -u user -- thole floor net --net af_packet --duration 100ms
            thole floor net --net af_xdp --duration 100ms""")
        self.enter("""
            set -e
            mkdir -p /dev/net
            [ -c /dev/net/tun ] || mknod /dev/net/tun c 10 200
            sed 's/127.0.0.1/10.9.8.7/; s/^data = .*/data = tap/; $adurability = memory' \\
                /etc/thole/cluster.ini >/tmp/tap.ini
            thole start -c /tmp/tap.ini --node 1 --net tap:thole0 2>&1 |
                sed '/^serving node 1/q'""")


class Script(harness.Case):
    def test_a_source_archive_is_refused_with_the_cause(self) -> None:
        shutil.copytree(f"{REPOSITORY}/engine/package", self.path("engine/package"))
        done = harness.thole(self.folder, program=self.path("engine/package/package.sh"))
        self.assert_exit(done, 3, "clone")


class Flags(harness.Case):
    def test_everything_compiles_with_the_flags_of_debian(self):
        if not shutil.which("apt-get"):
            self.skipTest("this machine is no Debian")
        install_packages("packages_package")
        lines = run("dpkg-buildflags", "--export=cmdline",
                    env={**os.environ, "DEB_BUILD_MAINT_OPTIONS": "hardening=+all"})
        flags = dict(re.findall(r'(\w+)="([^"]*)"', lines))
        self.assertIn("_FORTIFY_SOURCE=2", flags["CPPFLAGS"])
        build = self.path("build")
        run("meson", "setup", build, REPOSITORY, "--buildtype=plain", "-Dtests=true",
            env={**os.environ, **flags})
        run("ninja", "-C", build, timeout=3000)


if __name__ == "__main__":
    harness.main()
