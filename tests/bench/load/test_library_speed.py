"""bench/library_speed.py runs every scenario. Its figures are not judged here."""
import os
import subprocess

import harness

SCRIPT = os.path.join(harness.REPOSITORY, "bench", "library_speed.py")


class Script(harness.Case):
    def test_every_scenario_has_figures_and_no_file_is_left(self):
        harness.need_root("a TAP device")
        harness.need_programs("fio", "ip", "tc")
        if not os.path.exists("/dev/net/tun"):
            self.skipTest("missing: /dev/net/tun")
        process = subprocess.run(
            [SCRIPT, "--build", os.path.dirname(harness.THOLE), "--rounds", "1", "--seconds", "0.3",
             "--log-mib", "64", "--json"], cwd=self.folder, text=True, capture_output=True,
            timeout=600, check=False)
        self.assert_exit(process, 0)
        rows = self.object_of(process)["rows"]
        self.assertEqual({name.split(":")[0] for name in rows},
                         {"writer", "reader", "tail", "link", "delay"})
        for name, (value,) in rows.items():
            self.assertGreaterEqual(value, 0, name)
            if "share of the link" in name:
                self.assertLess(value, 1, name)  # A slow host only lowers it.
        self.assertEqual(os.listdir(self.folder), [])


if __name__ == "__main__":
    harness.main()
