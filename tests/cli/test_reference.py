"""The generated pages of docs/reference are current, and describe every public function."""
import re
import shutil
import subprocess
from pathlib import Path

import harness
from harness.commands import CommandCase

REPOSITORY = Path(harness.REPOSITORY)
HEADER = "engine/client/thole.h"
CLIENT = "engine/python/thole/_client.py"


def generate(root: Path, *options: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([REPOSITORY / "engine/package/reference.py", "--root", root,
                           "--program", harness.THOLE, *options],
                          text=True, capture_output=True, check=False)


class Reference(CommandCase):
    def changed_copy(self, *changes: tuple[str, str, str]) -> Path:
        """A copy of pages and sources. Each change names a file, an old text and a new one."""
        root = Path(self.folder)
        for folder in "docs/reference", "engine/client", "engine/python", "engine/base/report":
            shutil.copytree(REPOSITORY / folder, root / folder, dirs_exist_ok=True)
        for name, old, new in changes:
            text = (root / name).read_text("utf-8")
            self.assertIn(old, text)
            (root / name).write_text(text.replace(old, new, 1), "utf-8")
        return root

    def test_the_pages_are_current(self) -> None:
        self.assert_exit(generate(REPOSITORY, "--check"), 0)

    def test_every_option_is_apart_from_its_text(self) -> None:
        page = (REPOSITORY / "docs/reference/commands.md").read_text("utf-8")
        self.assertEqual(re.findall(r"(?m)^- .*: $", page), [])

    def test_every_exported_function_has_a_heading(self) -> None:
        symbols = (REPOSITORY / "engine/client/thole.symbols").read_text("utf-8")
        page = (REPOSITORY / "docs/reference/c.md").read_text("utf-8")
        headings = " ".join(re.findall(r"(?m)^### .*", page))
        self.assertEqual(set(re.findall(r"(thole_\w+)\(", headings)),
                         set(re.findall(r"(thole_\w+);", symbols)))

    @harness.part("ci")
    def test_a_check_names_each_stale_page_and_a_run_rewrites_it(self) -> None:
        root = self.changed_copy(
            (HEADER, "uint64_t tag);", "uint64_t label);"), (CLIENT, "def poll(", "def turn("),
            ("engine/base/report/table.h", "#endif", '#define MORE(X) X(port, late, DROP, "A.")'),
            ("docs/reference/commands.md", "--node", "--knot"))
        checked, written = generate(root, "--check"), generate(root)
        self.assert_exit(checked, 1)
        for text in checked.stderr, written.stdout:
            self.assertCountEqual(re.findall(r"(\w+)\.md", text),
                                  ["c", "python", "counters", "commands"])
        self.assertIn("port.late", (root / "docs/reference/counters.md").read_text("utf-8"))

    def test_a_public_name_without_a_text_is_refused(self) -> None:
        for name, place, addition in [
                (HEADER, "thole_version(void);\n", "int thole_novel(void);\n"),
                (HEADER, "thole_version(void);\n", "\nint thole_novel(void);\n"),
                (HEADER, "#include <stdint.h>\n", "int thole_novel(void);\n"),
                (CLIENT, "        return self\n", "    def novel(self): pass\n"),
                ("engine/python/thole/__init__.py", "__all__ = [", '"novel",')]:
            done = generate(self.changed_copy((name, place, place + addition)))
            self.assert_exit(done, 1)
            self.assertIn("novel", done.stderr)


if __name__ == "__main__":
    harness.main()
