"""bench/library_speed.py runs every scenario. Its figures are not judged here."""
import os
import shutil
import subprocess

import support

SCRIPT = os.path.join(support.REPOSITORY, "bench", "library_speed.py")


@support.alone
class Script(support.Case):
    def test_every_scenario_has_figures_and_no_file_is_left(self):
        if os.geteuid() != 0 or not os.path.exists("/dev/net/tun") or \
                not all(map(shutil.which, ["fio", "ip", "tc"])):
            self.skipTest("needs root, /dev/net/tun, fio and iproute2")
        process = subprocess.run(
            [SCRIPT, "--build", os.path.dirname(support.THOLE), "--rounds", "1", "--seconds", "0.6",
             "--log-mib", "64", "--json"], cwd=self.folder, text=True, capture_output=True,
            timeout=600, check=False)
        self.assert_exit(process, 0)
        rows = self.object_of(process)["rows"]
        self.assertEqual({name.split(":")[0] for name in rows},
                         {"writer", "reader", "tail", "link", "delay"})
        for name, (value,) in rows.items():
            if "MB/s" in name:
                self.assertGreater(value, 0, name)
            if "share of the link" in name:
                self.assertTrue(0 < value < 1, name)
        self.assertEqual(os.listdir(self.folder), [])


if __name__ == "__main__":
    support.main()
