"""For tests that build programs in other languages against the library of this build."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import harness
from . import keys
from .library import INCLUDE, thole

ENGINE = Path(harness.REPOSITORY, "engine")
JAR = Path(harness.BUILD, "engine", "java", "thole.jar")
TOKIO_PACKAGE = f"""
[package]
name = "service"
version = "0.1.0"
edition = "2021"
[dependencies]
thole = {{ path = "{ENGINE}/rust" }}
tokio = {{ version = "1", features = ["macros", "rt", "time"] }}
[[test]]
name = "service"
path = "{ENGINE}/rust/tests/tokio/service.rs"
"""
DEBIAN_CRATES = """
source.crates-io.replace-with = "debian"
source.debian.directory = "/usr/share/cargo/registry"
"""


def first_program(language):
    """That of the language's page in the manual."""
    page = Path(harness.REPOSITORY, f"docs/coding/{language}.md").read_text()
    return re.search(f"(?s)```{language}\n(.*?)```", page)[1]


class Language(keys.Case):
    def setUp(self):
        """As with an installed library, and with Debian's compilers except that of C++."""
        folder = os.path.dirname(os.environ["THOLE_LIBRARY"])
        Path(self.path("libthole.pc")).write_text(
            f"libdir={folder}\nName: libthole\nDescription: built\nVersion: {thole.version()}\n"
            f"Libs: '-L{folder}' -lthole\nCflags: '-I{INCLUDE}'\n")
        os.mkdir(self.path("tmp"))  # Go ignores a go.mod in the temporary folder itself.
        os.mkdir(self.path("newer"))
        if shutil.which("c++"):
            os.symlink(shutil.which("c++"), self.path("newer", "c++"))
        os.symlink(harness.THOLE, self.path("newer", "thole"))  # For `thole sandbox`.
        keys.write(self.path("cluster.keys"), keys.ALL)  # For copies of a cluster's configuration.
        self.env = {**os.environ, "PKG_CONFIG_PATH": self.folder, "SOURCE": harness.REPOSITORY,
                    "LD_LIBRARY_PATH": f"{folder}:{JAR.parent}", "JAR": str(JAR),
                    "GOPATH": self.path("go"), "GOFLAGS": "-modcacherw -buildvcs=false",
                    "GOPROXY": "off", "GOTOOLCHAIN": "local",
                    "PATH": f"{self.path('newer')}:/usr/bin:{os.environ['PATH']}",
                    "THOLE": harness.THOLE, "THOLE_LIBRARY": "", "TMPDIR": self.path("tmp"),
                    "GOCACHE": self.path("cache"),
                    "CARGO_HOME": self.path("cargo"), "CARGO_TARGET_DIR": self.path("target")}

    def shell(self, command, code=0, cwd="."):
        done = subprocess.run(["sh", "-c", command], cwd=self.path(cwd), env=self.env, text=True,
                              capture_output=True)
        self.assert_exit(done, code)
        return done

    def write_tokio_package(self, main):
        for name, text in [("Cargo.toml", TOKIO_PACKAGE), ("cargo/config.toml", DEBIAN_CRATES),
                           ("src/main.rs", main)]:
            os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
            Path(self.path(name)).write_text(text)
