"""The Rust crate, and the examples that share a client among threads in C++, Go and Java."""
import os
import re
import shutil
from pathlib import Path

import harness
from harness.cluster import HASTY
from harness.languages import ENGINE, Language
from harness.library import thole

THREADS, COUNT = 16, 100
THROWS = """
#include <memory>
#include <thole.h>
int main() try {
    thole_settings settings{sizeof settings, "cluster.ini"};
    settings.timeout_ns = 1;
    settings.on_completion = [](void *, const thole_completion *) { throw 1; };
    std::shared_ptr<thole> log(thole_client_open(&settings, nullptr), thole_close);
    thole_append(log.get(), "", 0, 0);
    thole_flush(log.get());
} catch (int) {}
"""
STORES = """
#[test]
fn the_flush_leaves_each_failure_to_the_program() -> thole::Result<()> {
    let open = || thole::Client::open(thole::Settings::file("cluster.ini").session("orders"));
    let client = open()?;
    assert_eq!(store(&client, &[b"stored"])?, []);
    open()?.connect()?;
    assert_eq!(store(&client, &[b"fenced", b"too"])?, [0, 1]);
    Ok(())
}
"""
TOKIO_MAIN = """
#[tokio::main(flavor = "current_thread")]
async fn main() -> thole::Result<()> {
    let log = thole::Client::open(thole::Settings::file("cluster.ini"))?.share();
    send_once(&log, b"ordered").await?;
    serve(log).await
}
"""


class Rust(Language):
    @harness.part("ci")
    def test_the_tests_of_the_crate_pass(self):
        self.assertIn(f'version = "{thole.version()}"', (ENGINE / "rust/Cargo.toml").read_text())
        self.shell("cargo test --frozen", cwd=ENGINE / "rust")

    def test_the_crate_refuses_the_library_of_the_version_before(self) -> None:
        major, minor, _ = map(int, thole.version().split("."))
        older = f"{major}.{minor - 1}.0"
        Path(self.path(f"libthole.so.{older}")).touch()
        os.symlink(f"libthole.so.{older}", self.path("libthole.so.0"))
        Path(self.path("libthole.pc")).write_text(
            f"libdir={self.folder}\nName: libthole\nDescription: older\nVersion: {older}\n")
        for finds in (f"THOLE_LIBRARY= PKG_CONFIG_PATH='{self.folder}'",
                      f"THOLE_LIBRARY='{self.folder}/libthole.so.0'"):
            done = self.shell(f"{finds} cargo check --frozen", 101, cwd=ENGINE / "rust")
            self.assertIn(f"libthole >= {thole.version()}", done.stderr)

    def test_the_manuals_program_builds_from_a_path_and_from_a_git_url(self):
        shutil.copy(self.healthy(count=1)[0].path, self.folder)
        shutil.copytree(ENGINE, self.path("source/engine"), symlinks=True,
                        ignore=shutil.ignore_patterns("target"))
        self.shell("git init && git add . && git -c user.name=a -c user.email=a@b commit -m test",
                   cwd="source")
        page = Path(harness.REPOSITORY, "docs/coding/rust.md").read_text()
        os.mkdir(self.path("src"))
        Path(self.path("src/main.rs")).write_text(re.search("(?s)```rust\n(.*?)```", page)[1])
        for offset, source in [(0, 'path = "source/engine/rust"'),
                               (2, f'git = "{Path(self.path("source")).as_uri()}"')]:
            Path(self.path("Cargo.toml")).write_text(
                '[package]\nname = "user"\nversion = "0.1.0"\nedition = "2021"\n'
                f"[dependencies]\nthole = {{ {source} }}\n")
            self.assertIn(f"{offset} paid\n", self.shell("cargo run").stdout)
        tests = re.findall(r"(?s)```rust\n((?:fn store|#\[test]).*?)```", page)
        Path(self.path("src/main.rs")).write_text("".join(tests) + STORES)
        self.assertIn("2 passed", self.shell("cargo test").stdout)


class Tokio(Language):
    def test_the_shared_client_and_the_manuals_functions_run_on_one_thread(self):
        page = Path(harness.REPOSITORY, "docs/coding/rust.md").read_text()
        functions = "".join(re.findall("(?s)```rust\n(async .*?)```", page))
        self.write_tokio_package(functions + TOKIO_MAIN)
        print(self.shell("cargo test --offline --test service").stdout)
        shutil.copy(self.healthy(count=1)[0].path, self.folder)
        self.assertIn("offset: 1,", self.shell("cargo run --offline").stdout)


class Examples(Language):
    def check(self, name, lint, **more):
        """Build and run an example as its first comment says, while the leader dies."""
        text = Path(shutil.copy(ENGINE / "examples" / name, self.folder)).read_text()
        build, command = re.findall(r"(?m)^//(?:\t| {5})(.*?)(?: CONFIG .*)?$", text)
        self.shell(f"{build} {lint}")
        self.shell(f"{command} cluster.ini many 1", 2)
        self.assertIn("missing.ini", self.shell(f"{command} missing.ini 1 1", 1).stderr)
        made = self.keyed(raft=HASTY, size="32MiB", **more)
        self.assertIn("key", self.shell(f"{command} '{made.plain_path}' 2 2", 1).stderr)
        leader = made.wait(lambda: made.group(0).status()["leader"], "a node leads")
        process = self.background("-c", f"exec {command} '{made.path}' {THREADS} {COUNT}",
                                  program="sh", env=self.env)
        printed = [process.stdout.readline()]
        made[leader].kill()
        printed += process.stdout
        self.assert_exit(self.finished(process), 0)
        with thole.Client(made.path) as log:
            stored = [f"{one.offset} {one.data.decode()}\n" for one in log.read()]
        self.assertEqual(len(stored), THREADS * COUNT)
        self.assertCountEqual(printed, stored)

    def test_cpp_with_keys_groups_an_age_and_seven_nodes(self):
        self.check("threads.cpp", "-Wall -Wextra -Werror", count=7, groups=2,
                   storage="retention_age = 1h\n")

    def test_go_with_keys_groups_an_age_and_seven_nodes(self):
        self.check("threads.go", "", count=7, groups=2, storage="retention_age = 1h\n")

    def test_java_with_keys_groups_an_age_and_seven_nodes(self):
        self.check("Threads.java", "", count=7, groups=2, storage="retention_age = 1h\n")

    def test_the_abort_after_an_exception_names_the_mistake(self):
        shutil.copy(self.cluster(1).path, self.folder)
        Path(self.path("throws.cpp")).write_text(THROWS)
        self.shell("c++ throws.cpp $(pkg-config --cflags --libs libthole)")
        self.assertRegex(self.shell("ulimit -c 0; exec ./a.out", -6).stderr, "callback.*exception")


if __name__ == "__main__":
    harness.main()
