"""Today's codec takes every frame as the released programs write it (tests/compat/frames.c)."""
import os
import subprocess

import harness
import released
from harness import cluster

FRAMES = os.path.join(os.getcwd(), "tests", "compat", "frames")


@released.each_program
class Frames(cluster.Case):
    def test_every_kept_frame_is_accepted_and_written_again_the_same(self):
        folder = self.release.unpack(self.addCleanup)
        done = subprocess.run([FRAMES, os.path.join(folder, "frames.pcap")], text=True,
                              capture_output=True, check=False)
        self.assert_exit(done, 0)
        self.assertRegex(done.stdout, f"^[0-9]+ frames of {released.FRAME_KINDS} kinds, 0 wrong$")


if __name__ == "__main__":
    harness.main()
