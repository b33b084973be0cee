"""The Debian packages: built from a clean clone, installed in a clean Debian, and used there.
"""
import glob
import os
import re
import shutil
import unittest

import harness
from harness import REPOSITORY, debian_packages, debian_root
from harness.commands import is_optimized_at_link_time
from harness.debian_root import APART, run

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
        run(os.path.join(clone, "engine", "cli", "install", "package.sh"),
            os.path.join(cls.folder, "packages"), timeout=1800)
        cls.packages = sorted(glob.glob(os.path.join(cls.folder, "packages", "*.deb")))
        cls.make_root()

    @classmethod
    def make_root(cls):
        debian_root.make(cls.root, debian_packages.own_release())
        shutil.copytree(os.path.join(cls.folder, "packages"), os.path.join(cls.root, "packages"))
        cls.enter("apt-get update && apt-get install -y "
                  "/packages/*.deb gcc libc6-dev pkg-config", network="machine")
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

    def test_program_is_optimized_at_link_time(self):
        self.assertTrue(is_optimized_at_link_time(os.path.join(self.root, "usr/bin/thole")))

    def test_there_are_four_of_which_lintian_says_nothing(self):
        names = [os.path.basename(path).split("_")[0] for path in self.packages]
        self.assertEqual(names, ["libthole-dev", "libthole0", "python3-thole", "thole"])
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

    def test_a_removed_package_leaves_its_logs_and_no_node(self):
        said = self.boot(CLUSTER + """
            apt-get purge -y thole
            test ! -e /etc/thole
            test -z "$(systemctl list-units --plain --no-legend --state=active 'thole@*')"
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
