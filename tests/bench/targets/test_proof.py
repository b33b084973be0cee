"""The proof of durability: what counts as a flush, and what does not."""
import os
import re
import subprocess
import sys
import tempfile

import harness
from harness import wait_for
from target_case import TargetCase, mock

# Root keeps its files, and loses the right to trace any process.
UNPRIVILEGED = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.getuid() == 0 else []
NEIGHBOUR = """
import os
file = os.open("neighbour", os.O_WRONLY | os.O_CREAT | os.O_DSYNC)
while True:
    os.pwrite(file, b"x", 0)
"""


class Proof(TargetCase):
    def proof_of(self, target, *flags, durable):
        result = self.result_of(target, "--duration", "1ms", *flags,
                                place=harness.Place(UNPRIVILEGED))
        proof = result["durability_proof"]
        self.assertEqual((result["durable"], proof["proved"]), (durable, durable), proof)
        self.assertEqual(proof["why_not"] is None, durable)
        return proof

    def test_each_kind_of_flush_counts_once(self):
        for behaviour in ["good", "o_dsync", "rwf_dsync", "msync", "new_thread"]:
            with self.subTest(behaviour):
                proof = self.proof_of(mock(behaviour), durable=True)
                self.assertEqual((proof["records_flushed"], proof["flushes"]), (48, [48]))

    @harness.part("ci")
    def test_a_majority_must_flush(self):
        self.assertEqual(self.proof_of(mock("good", "3", "2"), durable=True)["flushes"],
                         [48, 48, 0])
        proof = self.proof_of(mock("good", "3", "1"), durable=False)
        self.assertEqual((proof["quorum"], proof["flushes"]), (2, [48, 0, 0]))

    def test_flushes_of_another_program_do_not_count(self):
        with subprocess.Popen([sys.executable, "-c", NEIGHBOUR], cwd=self.folder) as neighbour:
            try:
                wait_for(lambda: os.path.exists(self.path("neighbour")), "the neighbour")
                proof = self.proof_of(mock("no_flush"), durable=False)
            finally:
                neighbour.kill()
        self.assertEqual((proof["records"], proof["flushes"]), (48, [0]))

    @harness.part("measure")
    def test_a_flush_after_the_answer_does_not_count(self):
        proof = self.proof_of(mock("flushes_in_pairs"), durable=False)
        self.assertEqual((proof["records_flushed"], proof["flushes"]), (24, [48]))

    @harness.part("measure")
    def test_the_proof_waits_for_late_flushes_before_each_record(self):
        """Only that wait distinguishes a late flush from the flush of the next record."""
        harness.need_programs("strace")
        place = harness.Place(["strace", "-o", self.path("calls"), "-e", "/nanosleep|^write|^send"])
        self.assertTrue(self.result_of(mock("good"), "--duration", "1ms", place=place)["durable"])
        with open(self.path("calls"), encoding="ascii") as file:
            before_records = file.read().split('"append ')[-49:-1]
        waits_ns = [max(map(int, re.findall(r"tv_nsec=(\d+)", calls)), default=0)
                    for calls in before_records]
        self.assertEqual(waits_ns, [50_000_000] + [1_000_000] * 47)

    def test_a_flush_of_something_else_does_not_count(self):
        self.assertEqual(self.proof_of(mock("folder_flush"), durable=False)["flushes"], [0])
        self.assertIn("outside the filesystem",
                      self.proof_of(mock("memory_file"), durable=False)["why_not"])

    def test_a_folder_in_memory_is_not_durable(self):
        with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
            self.assertIn("tmpfs",
                          self.proof_of(mock("good"), "--dir", folder, durable=False)["why_not"])

    def test_a_server_that_cannot_be_traced_is_not_proved(self):
        self.assertIn("cannot be traced",
                      self.proof_of(mock("untraceable"), durable=False)["why_not"])

    def test_the_report_marks_a_system_that_was_asked_not_to_flush(self):
        process = self.run_target(mock("good"), "--durability", "memory")
        self.assert_exit(process, 0)
        self.assertIn("NOT DURABLE: durability memory", process.stdout)


if __name__ == "__main__":
    harness.main()
