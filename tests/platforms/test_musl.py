"""musl: the client library compiles without glibc, and a program on it appends and reads.

Debian has no ISA-L for musl. Its library for glibc needs only one function that musl lacks, so the
program defines that one.

`test_musl.py THOLE [CASE]`"""
import os
import pathlib
import sysconfig

import harness
from harness import cluster
from harness.platforms.debian_packages import output

REPOSITORY = pathlib.Path(harness.REPOSITORY)
COMPILER = "musl-gcc"
RECORDS = 2000
TRIPLET = sysconfig.get_config_var("MULTIARCH")
FOREIGN_HEADERS = ["linux", "asm-generic", f"{TRIPLET}/asm", "isa-l", "sodium", "sodium.h"]
MEMSET_CHECKED = """
#include <stdlib.h>
#include <string.h>
void *__memset_chk(void *to, int byte, size_t count, size_t room)
{
    if (count > room) {
        abort();
    }
    return memset(to, byte, count);
}
"""


class Musl(cluster.Light):
    def build_library(self, folder):
        """musl-gcc sees only musl's headers, so it gets links to those of the other packages."""
        headers = folder / "include"
        headers.mkdir()
        for name in FOREIGN_HEADERS:
            (headers / pathlib.Path(name).name).symlink_to(pathlib.Path("/usr/include", name))
        output("meson", "setup", folder / "build", REPOSITORY, "-Dclient_only=true",
               "--buildtype=plain",
               env=dict(os.environ, CC=COMPILER, CFLAGS=f"-idirafter {headers}"))
        output("ninja", "-C", folder / "build")
        return folder / "build/engine/client"

    def test_the_example_appends_and_reads_with_the_shared_and_the_static_library(self):
        harness.need_programs(COMPILER)
        folder = pathlib.Path(self.folder)
        library = self.build_library(folder)
        (folder / "memset.c").write_text(MEMSET_CHECKED)
        (library / "libisal.so.2").symlink_to(f"/usr/lib/{TRIPLET}/libisal.so.2")
        made, _ = self.healthy(keys=None)  # Debian has no libsodium for musl.
        for kind in "so", "a":
            program = folder / f"example-{kind}"
            output(COMPILER, REPOSITORY / "engine/examples/example.c", folder / "memset.c",
                   f"-I{REPOSITORY}/engine/client", library / f"libthole.{kind}",
                   library / "libisal.so.2", "-rdynamic", "-Wl,--allow-shlib-undefined",
                   "-o", program)
            self.assertIn("ld-musl", output("readelf", "--program-headers", program))
            said = output(program, made.path, kind, str(RECORDS), env={"LD_LIBRARY_PATH": library})
            self.assertIn(f"{RECORDS} committed now, 0 not; {RECORDS} found in the log", said)
        self.assertEqual(len(made.read()), 2 * RECORDS)


if __name__ == "__main__":
    os.environ["REALGCC"] = "gcc"  # Otherwise musl-gcc runs Debian's, which is too old for C23.
    harness.main()
