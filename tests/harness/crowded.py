"""A cluster whose facts do not fit one STATS_REPLY: seven nodes with long addresses, keys, two
groups and a retention by age."""
import pathlib

import harness
from harness import changing, thole

HOST = "127.168.100.111"


class Case(changing.Light):
    def check_and_replace(self, nodes: str | None = None, command: str | None = None) -> None:
        """The commands know the groups and the age. The arguments are programs; None: today's."""
        made = self.cluster(0, storage={"retention_age": "7d"}, groups=2)
        *made.nodes, successor = [made.create(number, f"{HOST}:{port}")
                                  for number, port in enumerate(harness.free_ports(8, 2), 1)]
        for node in made.created:
            node.program = nodes
        made.write_all()
        made.format()
        made.start()
        made.wait_healthy()

        def expect(code: int, *words: str, path: str = made.path) -> None:
            self.assert_exit(thole(*words, "-c", path, program=command), code)

        expect(0, "check", "--wait", changing.WAIT)
        outdated = pathlib.Path(made.folder, "outdated.ini")
        text = pathlib.Path(made.path).read_text(encoding="ascii")
        outdated.write_text(text.replace("groups = 2\n", ""), encoding="ascii")
        expect(2, "member", "remove", "7", "--accept-trim", path=str(outdated))
        made.forget(made[7])
        made.prepare(successor).start()
        expect(0, "member", "replace", "7", successor.argument, "--wait", changing.WAIT)
        expect(0, "member", "remove", "6")
        self.assertEqual(made.roles(), dict.fromkeys([1, 2, 3, 4, 5, 8], "voter"))
