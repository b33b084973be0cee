"""The recipes of docs/operating that replace a dead machine or format each node anew, run as they
are written.

Only the addresses are replaced, by ports of loopback. All machines share one folder.
"""
import os
import re
import shlex
import shutil
import subprocess

import harness
from harness import changing, cluster, manual, thole

PAGES = os.path.join(harness.REPOSITORY, "docs", "operating")
RECORDS = [b"record %d" % number for number in range(100)]


def blocks(heading):
    """The (language, text) of the code blocks below a heading of cluster.md."""
    with open(os.path.join(PAGES, "cluster.md"), encoding="utf-8") as file:
        section = file.read().split(f"\n### {heading}\n")[1].split("\n##")[0]
    return re.findall(r"(?ms)^```(\w+)\n(.*?)^```$", section)


class Page(changing.Light):
    def begin(self):
        """Nodes 1 to 3 with records. The machine of node 3 is gone."""
        made = self.made = self.cluster()
        self.variables = {}
        self.hosts = {f"10.0.0.{number}:7001": made[number].address for number in (1, 2, 3)}
        for number in (4, 5):
            self.hosts[f"10.0.0.{number}:7001"] = made.new_address()
        made.format()
        made.start()
        made.append(RECORDS)
        made.wait_healthy()
        made[3].kill()
        shutil.rmtree(made[3].data)

    def localize(self, text):
        return re.sub(r"10\.0\.0\.\d+:7001", lambda found: self.hosts[found[0]], text)

    def save(self, name, text):
        """Save a file of the page, with the other sections of the cluster's file."""
        with open(self.made.path, encoding="ascii") as file:
            others = "[storage]" + file.read().split("[storage]")[1]
        with open(os.path.join(self.made.folder, name), "w", encoding="ascii") as out:
            out.write(self.localize(text) + others)

    def start(self, words):
        """`thole start ... &`: the next command does not wait for the node."""
        node = self.made.create(int(words[words.index("--node") + 1]))
        with open(node.said_path, "w", encoding="utf-8") as said:
            node.process = node.place.popen("setpriv", "--pdeathsig", "KILL", "--", harness.THOLE,
                                            *words, cwd=self.made.folder, stderr=said)

    def type(self, text):
        for line in self.localize(text).splitlines():
            line = re.sub(r"\$(\w+)", lambda found: self.variables[found[1]], line)
            program, *words = shlex.split(line, comments=True)
            self.assertEqual(program, "thole")
            if words[-1] == "&":
                self.start(words[:-1])
                continue
            done = thole(*words, cwd=self.made.folder)
            self.assertEqual(done.returncode, 0, f"{line}\n{done.stdout}{done.stderr}")
            if words[0] == "check":
                self.assertRegex(done.stdout, r"^healthy")
            if words[0] == "recover":
                found = re.search(r"--restore-id ([\w-]+)", done.stdout + done.stderr)
                self.variables["RESTORE_ID"] = found[1]

    def follow(self, heading, voters, name="cluster.ini"):
        """Follow a section. Afterwards these nodes vote, and the last one has all records."""
        harness.need_io_uring()
        made = self.made
        for language, text in blocks(heading):
            if language == "ini":
                self.save(name, text)
            else:
                self.type(text)
        made.path = os.path.join(made.folder, name)
        self.assertEqual(made.roles(), dict.fromkeys(voters, "voter"))
        made[voters[0]].kill()  # The quorum needs the new node.
        self.assertEqual(made.append([b"last"]), [len(RECORDS)])
        self.assertEqual(made.read("--linearizable", "--node", voters[-1]), [*RECORDS, b"last"])


class MachineDied(Page):
    @harness.part("default")
    def test_the_usual_case(self):
        self.begin()
        self.follow("The usual case", [1, 2, 4])

    def test_the_same_id_and_address(self):
        self.begin()
        self.follow("The same id and address", [1, 2, 3])

    def test_a_majority_is_lost(self):
        self.begin()
        self.made[2].kill()
        self.assertEqual(self.made[1].stop(), 0)
        self.follow("A majority is lost", [1, 4, 5], "new.ini")


@harness.part("faults")
class LargerLog(changing.Light):
    def enlarge(self, made, node, tries=300):
        """Run the recipe for a node, in the shell that has started it. Try again
        while its first line refuses, as the manual says. Returns the exit code."""
        with open(os.path.join(PAGES, "members.md"), encoding="utf-8") as file:
            section = file.read().split("## Format each node anew")[1]
        recipe = section.split("```")[1].removeprefix("sh")
        recipe = recipe.replace("1 1=10.0.0.1:7001", f"{node.number} {node.argument}")
        recipe = (f"for _ in $(seq {tries}); do {recipe} code=$?; "
                  "[ $! = $PID ] || break; sleep 0.1; done; echo $code")
        self.assertEqual(node.stop(), 0)
        script = f"thole start --node 1 & PID=$!; read _; {recipe}; read _; kill $!; wait"
        programs = f"{os.path.dirname(harness.THOLE)}:{os.environ['PATH']}"
        shell = self.enterContext(subprocess.Popen(
            ["bash", "-c", script.replace("--node 1", f"--node {node.number}")], cwd=made.folder,
            env={**os.environ, "PATH": programs}, text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.addCleanup(shell.communicate)
        made.wait(lambda: any(member["working"] for member in made.members()["members"]
                              if member["id"] == node.number), "the node works")
        print(file=shell.stdin, flush=True)
        return next(int(line) for line in shell.stdout if line.strip().isdigit())

    def test_no_log_is_deleted_after_a_replacement_has_failed(self):
        made = self.serving()
        lines = [b"x" * 50000] * 80
        made.append(lines)
        made.write(made.path, made.nodes, storage={"size": "12MiB"})
        self.assertEqual(self.enlarge(made, made[1]), 0)
        made.write(made.path, made.nodes, storage={"size": "4MiB"})  # Too small for the records.
        self.assertNotEqual(self.enlarge(made, made[2]), 0)
        self.assertNotEqual(self.enlarge(made, made[3], tries=3), 0)
        self.assertEqual(made.append([b"last"]), [len(lines)])
        self.assertTrue(made.read("--linearizable", "--node", 3) == [*lines, b"last"])


# `kubectl exec` in folders that stand for the pods' volumes. It ignores every other command.
KUBECTL = """
kubectl() {
    [ "$3" = exec ] || return 0
    shift 3
    [ "$1" != -i ] || shift
    (mkdir -p "$1/tmp" && cd "$1" && shift 2 && "$@")
}
"""


@harness.part("tools")
class Kubernetes(cluster.Light):
    def test_the_recovery_keeps_the_records_and_sessions_of_the_only_survivor(self) -> None:
        volumes = [self.path(f"thole-{number}") for number in (1, 2, 3)]
        made = self.cluster(data=volumes)
        made.format()
        made.start()
        offsets = made.append(RECORDS, "--session", "orders", "--first", "1")
        made.stop()
        for node in made[1], made[2]:
            shutil.rmtree(node.data)
            node.format()
        os.makedirs(self.path("deploy/cluster"))
        config = shutil.copy(made.path, self.path("deploy/cluster"))
        steps = "".join(manual.recipe("operating/kubernetes.md", words)
                        for words in ["offline() {", "openssl rand", "thole recover", "tar x"])
        for in_pod, here in ("data = /var/lib/thole", "&"), ("$old", "."), (" /tmp", " tmp"):
            steps = steps.replace(in_pod, here)
        self.assert_exit(subprocess.run(
            ["bash", "-eo", "pipefail", "-c", KUBECTL + steps],
            cwd=self.folder, text=True, capture_output=True, check=False,
            env={**os.environ, "THOLE_CONFIG": config,
                 "PATH": f"{os.path.dirname(harness.THOLE)}:{os.environ['PATH']}"}), 0)
        shutil.copy(config, made.path)
        made.start()
        self.assertEqual(made.append(RECORDS, "--session", "orders", "--first", "1"), offsets)
        self.assertEqual(made.read("--linearizable"), RECORDS)


if __name__ == "__main__":
    harness.main()
