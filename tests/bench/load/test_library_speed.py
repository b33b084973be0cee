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
        for _, duration in harness.longer_and_longer(400):  # A pause may cover a short load.
            rows = self.rows(str(int(duration.removesuffix("ms")) / 1000))
            if all(value > 0 for name, (value,) in rows.items()
                   if "MB/s" in name or "link" in name):
                break

    def rows(self, seconds):
        process = subprocess.run(
            [SCRIPT, "--build", os.path.dirname(harness.THOLE), "--rounds", "1", "--seconds",
             seconds, "--log-mib", "64", "--json"], cwd=self.folder, text=True,
            capture_output=True, timeout=600, check=False)
        self.assert_exit(process, 0)
        rows = self.object_of(process)["rows"]
        self.assertEqual({name.split(":")[0] for name in rows},
                         {"writer", "reader", "tail", "link", "delay"})
        for name, (value,) in rows.items():
            if "share of the link" in name:
                self.assertLess(value, 1, name)  # A slow host only lowers it.
        self.assertEqual(os.listdir(self.folder), [])
        return rows


if __name__ == "__main__":
    harness.main()
