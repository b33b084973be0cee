"""The Debian packages: built by the Containerfile, and used in a clean Debian and in its image.
"""
import glob
import json
import os
import platform
import re
import shutil
import signal
import unittest

import harness
from compat import released
from harness import REPOSITORY, manual, metrics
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

# Every boot begins with a machine that has never had the package thole.
CLEAN = """
sudo() { "$@"; }
fails() { if "$@"; then echo "did not fail: $*"; exit 1; fi; }
install_thole() { dpkg --install /packages/thole_*.deb >/said 2>&1 || { cat /said; exit 1; }; }
pid() { systemctl show --value --property MainPID $1; }
drop_in() {
    mkdir -p /run/systemd/system/$1.service.d
    printf '%s\\n' [Service] "${@:2}" >/run/systemd/system/$1.service.d/test.conf
    systemctl daemon-reload
}
trap 'echo "failed in line $LINENO: $BASH_COMMAND"; cat /said; journalctl -n 30 -u "thole*"' ERR
dpkg --purge thole
rm -rf /etc/thole /var/lib/thole /var/lib/thole-archive /etc/systemd/system/*.wants/thole@*
rm -f /home/user/*.keys
export THOLE_CONFIG=/etc/thole/cluster.ini USER=user
cd /home/user
"""

NODES = manual.recipe("operating/install.md", "thole format")
OWN_KEY = manual.recipe("operating/install.md", "thole key add").replace("echo hello |", "#")
CLUSTER = "install_thole\n" + NODES + OWN_KEY

# Appends records, and expects that both services see them.
SERVICES = """
systemctl restart thole-metrics thole-archive
seq 10 | thole append
timeout 60 sh -c 'until [ "$(thole archive read /var/lib/thole-archive)" = "$(thole read)" ]
                  do sleep 1; done'
curl --silent --fail --retry 60 --retry-delay 1 --retry-connrefused --output /scrape \\
    http://127.0.0.1:9701/metrics
test $(grep -c '^thole_node_up{.*} 1$' /scrape) = 3
"""

# A stand-in for the package of 0.9.0: today's programs with its conffile and services, from /0.9.0.
# Its nodes have no keys.
OLD_CLUSTER = """
old=$(mktemp -d)
dpkg-deb --raw-extract /packages/thole_*.deb $old
sed -i 's/^Version: .*/Version: 0.9.0/' $old/DEBIAN/control
sed -i 's/^    \\(install_sample\\|make_sample_keys\\) .*/:/' $old/DEBIAN/postinst
cp /0.9.0/cluster.ini $old/etc/thole
echo /etc/thole/cluster.ini >$old/DEBIAN/conffiles
for name in metrics archive; do
    sed s,@bindir@,/usr/bin, /0.9.0/$name.service.in >$old/lib/systemd/system/thole-$name.service
done
dpkg-deb -Znone --build $old /run/old.deb
dpkg --install /run/old.deb
rm -r $old
systemctl set-environment THOLE_KEYS=none
export THOLE_KEYS=none
""" + NODES + """
systemctl unset-environment THOLE_KEYS
unset THOLE_KEYS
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
        cls.enter("useradd --create-home user; mkdir /0.9.0")
        for name in "cluster.ini", "archive.service.in", "metrics.service.in":
            with open(f"{cls.root}/0.9.0/{name}", "w", encoding="ascii") as out:
                out.write(run("git", "show", f"{released.V0_9_0.commit}:engine/package/{name}",
                              cwd=REPOSITORY))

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
        for name, text in {"test.sh": CLEAN + script, "etc/systemd/system/test.service": UNIT,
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
        self.assertEqual(run("find", self.stages["image"].root, "-name", "*.keys"), "")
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
        self.assertEqual(run("grep", "-c", "", f"{compose.folder}/keys/cluster.keys"), "1\n")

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

    def test_the_metrics_service_has_what_the_alert_rules_and_the_dashboard_use(self) -> None:
        self.boot(CLUSTER + """
            test "$(systemctl is-enabled thole-metrics)" = disabled
            test "$(systemctl is-enabled thole-archive)" = disabled
            seq 10 | thole append
            thole position billing 5""" + SERVICES + """
            for service in thole-metrics thole-archive; do
                systemctl stop $service
                test "$(systemctl show --value --property Result $service)" = success
            done""")
        with open(os.path.join(self.root, "scrape"), encoding="utf-8") as file:
            samples = metrics.Samples(file.read())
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

    def test_a_first_installation_makes_keys_that_only_root_and_the_nodes_read(self) -> None:
        for path in self.packages:
            self.assertNotIn(".keys", run("dpkg-deb", "--contents", path))
        self.boot("install_thole\n" + NODES + SERVICES + """
            test "$(stat -c '%U:%G %a' /etc/thole/cluster.keys)" = "root:thole 640"
            for user in nobody thole-archive; do
                for file in /etc/thole/*.keys; do fails runuser -u $user -- test -r $file; done
            done
            test $(grep -cs ' node ' /run/credentials/thole-*/* | grep -c ':0$') = 4
            for command in read "trim --before 5"; do
                fails runuser -u nobody -- thole $command 2>/said
                grep cluster.keys /said
            done
            test "$(thole read)" = "$(seq 10)" """)

    def test_an_installation_makes_no_keys_beside_a_log_or_a_file_of_the_user(self) -> None:
        self.boot("""
            for file in /etc/thole/{cluster.ini,cluster.keys} /var/lib/thole/other/log; do
                mkdir -p $(dirname $file)
                echo '# mine' >$file
                install_thole
                test "$(cat $file)" = '# mine'
                fails grep -r '^sample-' /etc/thole
                dpkg --purge thole
                rm -rf /etc/thole /var/lib/thole
            done
            install_thole
            rm /etc/thole/*.keys
            dpkg --remove thole
            install_thole
            test "$(ls /etc/thole)" = cluster.ini""")

    def test_init_replaces_the_unused_sample_and_the_services_find_its_keys(self) -> None:
        self.boot("""
            install_thole
            thole init --size 32MiB 127.0.0.1 127.0.0.1 127.0.0.1
            fails grep -r '^sample-' /etc/thole
            """ + NODES + SERVICES)

    def test_the_steps_of_0_9_0_for_keys_work_beside_the_keys_of_the_sample(self) -> None:
        self.boot("""
            install_thole
            cd /etc/thole
            sed -i '/^.cluster.$/a keys = cluster.keys' cluster.ini
            thole key new nodes node --output cluster.keys
            thole key new metrics reader --output metrics.keys
            thole key new archive reader --output elsewhere.keys
            thole key new unknown reader --output archive.keys
            cat metrics.keys elsewhere.keys >>cluster.keys
            variable=Environment=THOLE_KEYS=%d/keys
            drop_in thole-metrics LoadCredential=keys:/etc/thole/metrics.keys $variable
            drop_in thole-archive LoadCredential=keys:/etc/thole/elsewhere.keys $variable
            """ + NODES + SERVICES)

    def test_the_services_leave_their_keys_unused_if_the_cluster_has_none(self) -> None:
        self.boot("install_thole; sed -i '/^.cluster.$/a keys = none' $THOLE_CONFIG\n" + NODES
                  + SERVICES + "install_thole; fails grep WARNING /said")

    def test_an_upgrade_restarts_a_running_metrics_service_and_no_node(self) -> None:
        self.boot(CLUSTER + """
            files=$(sha256sum /etc/thole/*)
            install_thole
            test $(pid thole-metrics) = 0
            systemctl start thole-metrics
            node=$(pid thole@1) metrics=$(pid thole-metrics)
            install_thole
            systemctl is-active thole-metrics
            test $(pid thole-metrics) != $metrics
            test $(pid thole@1) = $node
            test "$(sha256sum /etc/thole/*)" = "$files"
            fails grep WARNING /said
            chown root:root /etc/thole/cluster.keys
            install_thole
            test $(grep -c 'WARNING.*cluster.keys' /said) = 3""")

    def test_an_upgrade_of_0_9_0_makes_no_keys_and_names_steps_that_work(self) -> None:
        self.boot(OLD_CLUSTER + """
            echo '# mine' >>$THOLE_CONFIG
            files=$(sha256sum /etc/thole/*)
            install_thole
            test "$(sha256sum /etc/thole/*)" = "$files"
            test $(grep -c WARNING /said) = 3
            sed -n '/cd .etc.thole/,/chown/p' /said >/run/steps""" + SERVICES + """
            drop_in thole@1 Environment=THOLE_KEYS=none
            echo 'THOLE_KEYS="none"' >/run/variables
            drop_in thole@2 EnvironmentFile=/run/variables
            install_thole
            test "$(grep -o 'WARNING: node .' /said)" = 'WARNING: node 3'
            rm -r /run/systemd/system/thole@*
            sh -e /run/steps
            install_thole
            fails grep WARNING /said
            for node in 1 2 3; do systemctl restart thole@$node; thole read; done""" + SERVICES)

    def test_an_upgrade_of_0_9_0_leaves_a_sample_that_init_replaces_and_a_way_back(self) -> None:
        self.boot(OLD_CLUSTER + """
            systemctl disable --now thole@1 thole@2 thole@3
            rm -r /var/lib/thole/n[123]
            install_thole
            test "$(ls /etc/thole)" = cluster.ini
            thole init
            files=$(sha256sum /etc/thole/*)
            dpkg --install /run/old.deb
            test "$(sha256sum /etc/thole/*)" = "$files" """)

    def test_a_purge_leaves_no_service_but_the_logs_with_their_keys(self) -> None:
        self.boot(CLUSTER + """
            systemctl start thole-metrics
            echo kept | thole append
            files=$(sha256sum /etc/thole/*)
            apt-get purge -y thole
            test -z "$(systemctl list-units --plain --no-legend --state=active 'thole*')"
            install_thole
            test "$(sha256sum /etc/thole/*)" = "$files"
            systemctl start thole@1 thole@2 thole@3
            test "$(thole read)" = kept

            systemctl stop thole@1 thole@2 thole@3
            mv /var/lib/thole/n1 '/run/n 1'
            rm -r /var/lib/thole/n[23]
            sed -i 's|data = /var/lib/thole/n1|Data="/run/n 1" ; moved\\r|' $THOLE_CONFIG
            dpkg --purge thole
            grep -q ^sample-nodes /etc/thole/cluster.keys""")

    def test_a_purge_without_logs_leaves_only_the_keys_of_the_user(self) -> None:
        self.boot("""
            install_thole
            dpkg --purge thole
            test ! -e /etc/thole
            install_thole
            thole key add user reader
            dpkg --purge thole
            test "$(cat /etc/thole/*)" = "$(cat user.keys)" """)

    def test_program_and_library_depend_on_the_intel_ipsec_mb_that_they_load(self) -> None:
        if platform.machine() != "x86_64":
            self.skipTest("intel-ipsec-mb exists only for x86")
        for name in "thole", "libthole0":
            [path] = glob.glob(os.path.join(self.folder, "packages", f"{name}_*.deb"))
            self.assertEqual(re.findall(r"libipsec-mb\d \((\S+) \d+\.\d+\)",
                                        run("dpkg-deb", "--field", path, "Depends")), [">=", "<<"])
        self.boot(CLUSTER + """
            thole doctor --node 1 | grep '^ok .*intel-ipsec-mb'
            mount --bind /dev/null $(realpath /usr/lib/*/libIPSec_MB.so.?)
            thole doctor --node 1 | grep 'apt install libipsec-mb'""")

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
            sed 's/127.0.0.1/10.9.8.7/; s,/var/lib/thole/,,; $adurability = memory' \\
                /usr/share/thole/cluster.ini >/tmp/tap.ini
            thole key new nodes node --output /tmp/cluster.keys
            thole start -c /tmp/tap.ini --node 1 --net tap:thole0 >/tmp/said 2>&1 &
            until grep -s '^serving node 1' /tmp/said; do
                kill -0 $! || { cat /tmp/said; exit 1; }
                sleep 0.1
            done""")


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
