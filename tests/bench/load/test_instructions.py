"""bench/cost: no role executes more instructions than its budget allows."""
import json
import os
import re
import shlex
import subprocess

import harness

SCRIPT = os.path.join(harness.REPOSITORY, "bench", "cost")
# Stands for valgrind: it writes this profile, and reports one record.
VALGRIND = """#!/bin/sh
for word; do
    case $word in --callgrind-out-file=*) printf %s "$PROFILE" >"${word#*=}" ;; esac
done
echo 1
"""


class Budgets(harness.Case):
    def cost(self, *loads, **environment):
        process = subprocess.run(
            [SCRIPT, "--build", os.path.dirname(harness.THOLE), "--json", *loads], text=True,
            capture_output=True, env={**os.environ, **environment}, timeout=600, check=False)
        self.assertIn(process.returncode, (0, 1), process.stderr)
        result = self.object_of(process)
        if result["over_budget"] is None:
            self.skipTest(f"there are no budgets for {result['build']}")
        return process, result

    def cost_with(self, client, leader, follower):
        counts = {"client": client, "leader": leader, "follower": 2 * follower}
        return self.cost("commit", PATH=f"{self.folder}:{os.environ['PATH']}", PROFILE="".join(
            f"cfn=cost_{role}\ncalls=1 1\n1 {round(count)}\n" for role, count in counts.items()))

    def test_every_count_is_within_its_budget_and_no_budget_is_slack(self):
        harness.need_programs("valgrind")
        process, result = self.cost()
        print(result["instructions"])
        self.assert_exit(process, 0)
        for name, budgets in result["budgets"].items():
            for role, budget in budgets.items():
                self.assertGreater(result["instructions"][name][role], 0.9 * budget,
                                   f"lower the budget of the {role} for `{name}`")

    def test_a_count_fails_from_three_percent_above_its_budget(self):
        with open(self.path("valgrind"), "w", encoding="ascii") as out:
            out.write(VALGRIND)
        os.chmod(self.path("valgrind"), 0o755)
        budgets = self.cost_with(1, 1, 1)[1]["budgets"]["commit"]
        for role, budget in budgets.items():
            for factor, code in [(1.029, 0), (1.031, 1)]:
                self.assert_exit(self.cost_with(**{**budgets, role: budget * factor})[0], code)

    def test_a_release_build_keeps_the_names_that_callgrind_counts(self):
        """With -O3 gcc would call copies with names such as cost_leader.constprop.0."""
        with open(os.path.join(harness.BUILD, "compile_commands.json"), encoding="utf-8") as file:
            unit, = (one for one in json.load(file) if one["file"].endswith("/commit_cost.c"))
        words = shlex.split(unit["command"])
        assembly = subprocess.check_output(
            [*words[:words.index("-MD")], "-O3", "-g0", "-S", "-o", "-", unit["file"]],
            cwd=unit["directory"], text=True)
        self.assertEqual(set(re.findall(r"(?m)^((?:cost_|begin_counting)\S*)(?<!cold):", assembly)),
                         {"begin_counting", "cost_client", "cost_leader", "cost_follower",
                          "cost_disk"})


if __name__ == "__main__":
    harness.main()
