"""Scripts/bench/everyday pairs its runs, judges its goals, and knows the programs of both languages."""

import re
import runpy
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SCRIPT = runpy.run_path(str(ROOT / "Scripts/bench/everyday"))


def names(path: str, pattern: str) -> set[str]:
    return set(re.findall(pattern, (ROOT / path).read_text(), re.MULTILINE))


class EverydayTests(unittest.TestCase):
    def test_the_sides_take_turns_and_a_ratio_above_one_is_better(self) -> None:
        order = []

        def go() -> list[float]:
            order.append("go")
            return [100, 6]

        def ours() -> list[float]:
            order.append("ours")
            return [200, 2]

        rate, time = SCRIPT["compare"](go, ours, 2, [True, False])
        self.assertEqual(order, ["go", "ours", "ours", "go"])
        self.assertEqual(rate.ratios, [2, 2])
        self.assertEqual(time.ratios, [3, 3])

    def test_the_mean_has_only_operations_and_its_goal_needs_all(self) -> None:
        mean_line = SCRIPT["mean_line"]
        self.assertEqual(mean_line({"topic": 8, "keyed": 0.5, "bank": 100}), "geometric mean of 2 operations: 2.00")
        self.assertIsNone(mean_line({"bank": 1}))
        for ratio, verdict in ((0.5, "0.50, goal 1: no"), (2, "2.00, goal 1: yes")):
            self.assertEqual(mean_line(dict.fromkeys(SCRIPT["PROGRAMS"], ratio)),
                             f"geometric mean of 18 operations: {verdict}")

    def test_swift_and_go_have_each_operation_and_server(self) -> None:
        for path in ("Demos/Savina/Everyday.swift", "Scripts/peers/savina/everyday.go"):
            self.assertEqual(names(path, r'^\s+"([\w-]+)":'), set(SCRIPT["OPERATIONS"]), path)
        servers = SCRIPT["SERVERS"]
        self.assertEqual(names("Tests/Programs/LineServers/LineServers.swift", r'case "(\w+)":'), set(servers))
        self.assertEqual(names("Scripts/peers/savina/server/main.go", r'"(\w+)": '),
                         {protocol for protocol, _ in servers.values()})
