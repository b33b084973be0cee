"""The comparison `bypass-durable` on given results, and the CPU that its switch gets."""
import collections
import importlib
import os
from pathlib import Path
from typing import Any
from unittest import mock

import harness

harness.import_file("bench", "measurements")
durable = importlib.import_module("measurements.bypass_durable")
interrupts = importlib.import_module("measurements.disk_interrupts")
rows = importlib.import_module("measurements.bypass_rows")
RATES = {"udp": 1000, "af_xdp": 1100, "virtio": 2200, "libraft": 1000}


class Table(harness.Case):
    def test_all_systems_take_turns_and_are_compared_within_rounds(self) -> None:
        def speed_of(system: str) -> int:
            """The host becomes faster with each round."""
            turns.append(system)
            return RATES[system] * turns.count(system)

        def run_thole(_: object, port: str, __: object) -> dict[str, Any]:
            figures = collections.defaultdict([speed_of(port)].copy)
            figures.update({f"clients_{count}_verified_share": [0.759 if count == 64 else 1]
                            for count in durable.CLIENTS})
            return {"figures": figures, "xdp_mode": None,
                    "switch": rows.place_switch([0, 1], collections.Counter({1: 9}))}

        def run_libraft(*_: object) -> dict[str, Any]:
            return {"figures": collections.defaultdict([speed_of("libraft")].copy), "version": "1"}
        turns: list[str] = []
        with mock.patch.multiple(durable, run_thole=run_thole, run_libraft=run_libraft):
            text = durable.measure(durable.Setup(Path(), is_root=True)).as_text()
        self.assertEqual([set(turns[at:at + 4]) for at in range(0, len(turns), 4)],
                         [set(RATES)] * durable.ROUNDS)
        self.assertRegex(text, r"64 +virtio .* 2.20 \[2.20..2.20\]; goal: at least 2 +"
                               r"2.20 \[2.20..2.20\]; MISSED goal: at least 2.5")
        for words in "75 %", " 0 %", "1.10 [1.10..1.10] times":
            self.assertIn(words, text)

    def test_the_leader_is_charged_neither_its_polling_nor_the_turns_of_others(self) -> None:
        def probe(*values: int) -> dict[str, Any]:
            names = "loop.cpu_ns", "loop.busy_ns", "replica.request_records"
            return {"nodes": [{"counters": dict(zip(names, values))}]}
        for after in probe(9100, 2100, 20), probe(2100, 9100, 20):
            self.assertEqual(rows.leader_cpu_ns(probe(100, 100, 10), after, 10), 200)
        with self.assertRaises(rows.Failed):
            rows.leader_cpu_ns(probe(100, 100, 10), probe(200, 200, 19), 10)


class Switch(harness.Case):
    def counts(self, device: str) -> collections.Counter[int]:
        """On a machine whose folder is on this device. Line 7 has moved from CPU 0 to CPU 3."""
        root = Path(harness.scratch_folder(self.addCleanup))
        number = root.stat().st_dev
        files = {"sys/pci/irq": "0", "sys/pci/msi_irqs/6": "", "sys/pci/msi_irqs/7": "",
                 "sys/pci/msi_irqs/8": "", "sys/pci/virtio/block/vda/vda1/partition": "1",
                 "sys/old/irq": "6\n", "sys/old/block/sda/stat": "", "sys/virtual/loop0/stat": "",
                 "proc/irq/6/effective_affinity_list": "1-2\n",
                 "proc/irq/7/effective_affinity_list": "3\n",
                 "sys/kernel/irq/6/per_cpu_count": "0,1,0,0\n",
                 "sys/kernel/irq/7/per_cpu_count": "90,0,0,9\n"}
        links = {f"sys/dev/block/{os.major(number)}:{os.minor(number)}": device,
                 "sys/virtual/dm-0/slaves/vda1": "pci/virtio/block/vda/vda1"}
        for name in *files, *links:
            (root / name).parent.mkdir(parents=True, exist_ok=True)
        for name, text in files.items():
            (root / name).write_text(text, "ascii")
        for name, target in links.items():
            (root / name).symlink_to(root / "sys" / target)
        return collections.Counter(interrupts.counts_by_cpu(root, root))

    def test_the_interrupts_are_those_of_the_controller_below_the_device(self) -> None:
        for device in "pci/virtio/block/vda", "pci/virtio/block/vda/vda1", "virtual/dm-0":
            self.assertEqual(self.counts(device), {1: 1, 2: 1, 3: 99})
        self.assertEqual(self.counts("old/block/sda"), {1: 1, 2: 1})
        for device in "virtual/loop0", "missing":
            self.assertEqual(self.counts(device), {})

    def test_it_gets_the_last_cpu_with_the_fewest_interrupts(self) -> None:
        for counts, cpu in ({3: 9}, 2), ({0: 9}, 3), ({}, 3), ({0: 5, 1: 1, 2: 5, 3: 5}, 1):
            row = rows.Row("3-virtio", "virtio:n{}", "", nodes=3,
                           switch=rows.place_switch([0, 1, 2, 3], collections.Counter(counts)))
            self.assertEqual(row.switch["cpu"], cpu)
            self.assertEqual(set(rows.cpus_of(row, mock.Mock(allowed=[0, 1, 2, 3]))),
                             {0, 1, 2, 3} - {cpu})


if __name__ == "__main__":
    harness.main()
