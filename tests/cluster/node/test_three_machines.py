"""Follows docs/operating/three-machines.md on hosts whose firewalls drop all new connections.

Each host has the package's folders to itself. Shell functions stand in for apt, scp and
systemctl. They use the shipped files, and run the services as users without rights.
"""
import re
import shutil
import sys
from pathlib import Path

import harness
from harness import manual, metrics, network

FIREWALL = """table inet filter { chain input { type filter hook input priority 0; policy drop
    iif lo accept; ct state established,related accept; }; }"""
STAND_INS = r"""
apt() {
    mkdir /etc/thole /etc/tmpfiles.d /usr/share/thole /usr/libexec/thole
    cp "$PACKAGE/cluster.ini" /usr/share/thole
    cp "$PACKAGE/debian/check-node-keys" /usr/libexec/thole
    sed s,@bindir@/,, "$PACKAGE/with-service-key.in" |
        install /dev/stdin /var/lib/bin/with-service-key
    echo thole:x:7001:7001::/var/lib/thole:/bin/false >>/etc/passwd
    echo thole:x:7001: >>/etc/group
    install -d -m 750 /var/lib/thole  # Like a new disk, it belongs to root.
    sh "$PACKAGE/debian/thole.postinst" configure
}
scp() { local to=${!#}; cp "${@:1:$#-1}" "$HOSTS/${to/:/}"; }
setting() { cat "${units[@]}" | sed -n "s|%i|$N|; s|@[a-z]*dir@/||; s|^$1=||p"; }
systemctl() (
    shopt -s nullglob
    credentials=/var/lib/$3.credentials
    case $* in
    "enable --now thole@$N") user=7001 units=("$PACKAGE/node.service.in") ;;
    "enable --now thole-metrics" | "enable --now thole-archive")
        user=$((61184 + $(ls /var/lib | wc -l)))
        units=("$PACKAGE/${3#thole-}.service.in" /etc/systemd/system/$3.service.d/*.conf)
        for credential in $(setting LoadCredential); do
            [ ! -e "${credential#*:}" ] ||
                install -D -o $user -m 400 "${credential#*:}" "$credentials/${credential%:*}"
        done
        for state in $(setting StateDirectory); do install -d -o $user "/var/lib/$state"; done ;;
    *) exit 1 ;;
    esac
    cd /
    setpriv --reuid $user --regid $user --clear-groups env -i PATH="$PATH" $(setting Environment) \
        CREDENTIALS_DIRECTORY=$credentials sh -c "exec $(setting ExecStart)" \
        >>/var/lib/journal 2>&1 &
)
"""
SCRAPE = """import http.client
server = http.client.HTTPConnection("10.0.0.1", 9701)
server.request("GET", "/metrics")
print(server.getresponse().read().decode(), end="")"""


class ThreeMachines(harness.Case):
    def host(self, number):
        root = Path(self.path(f"10.0.0.{number}"))
        (root / "lib/bin").mkdir(parents=True)
        for folder in "libexec", "run", "share":
            (root / folder).mkdir()
        shutil.copy(harness.THOLE, root / "lib/bin")
        shutil.copytree("/etc/pam.d", root / "etc/pam.d")
        (root / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\n")
        (root / "etc/security").mkdir()
        (root / "etc/security/limits.conf").touch()
        place = self.net[f"n{number}"]
        self.net.do(place, f"ip address add {root.name}/24 dev eth0".split(), "")
        self.net.do(place, ["nft", "-f", "-"], FIREWALL)
        return harness.Place([
            *place.prefix, *harness.OWN_MOUNTS, "sh", "-ec",
            'for folder in /etc /run /usr/libexec /usr/share /var/lib; do '
            'mount --bind "$0/${folder##*/}" $folder; done; cd /var/lib; exec "$@"', root,
            "env", "-i", "PATH=/var/lib/bin:/usr/sbin:/usr/bin", f"N={number}",
            f"HOSTS={self.folder}", f"PACKAGE={harness.REPOSITORY}/engine/package"])

    def test_the_recipe_leads_to_a_cluster_with_keys_a_retention_metrics_and_an_archive(self):
        network.need()
        harness.need_io_uring()
        self.net = network.Network(["n1", "n2", "n3"])
        self.addCleanup(self.net.close)
        shells = {self.host(number): STAND_INS for number in (1, 2, 3)}
        text = "".join(manual.recipes("operating/three-machines.md"))
        text = text.replace("4GiB", "32MiB").replace("2GiB", "8MiB")
        _, *parts = re.split(r"(?m)^(each|first)# ", text)
        printed = []
        for prompt, command in zip(parts[::2], parts[1::2]):
            for host in list(shells)[:3 if prompt == "each" else 1]:
                done = harness.thole("-ec", shells[host] + command, program="bash", place=host)
                self.assert_exit(done, 0)
                printed.append(done.stdout)
                shells[host] += command if command.startswith("export ") else ""
        self.assertEqual(printed.count("hello\n"), 3)
        samples = metrics.Samples(harness.wait_for(
            lambda: harness.thole("-c", SCRAPE, program=sys.executable,
                                  place=self.net["n2"]).stdout, "another host gets the metrics"))
        self.assertEqual(samples.by("node", "log_retention_bytes"), dict.fromkeys("123", 8 << 20))
        self.assertEqual(samples.by("node", "seal_rx_plain_total"), dict.fromkeys("123", 0))
        harness.wait_for(lambda: harness.thole("archive", "read", "/var/lib/thole-archive",
                                               program="thole", place=next(iter(shells))).stdout
                         == "hello\n", "the archive has the record")


if __name__ == "__main__":
    harness.main()
