"""Scripts/wording finds assignments of tuples."""

import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "Scripts" / "wording"


def findings(code: str) -> int:
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "A.swift"
        file.write_text(code + "\n")
        output = subprocess.run([SCRIPT, file], capture_output=True, text=True, check=False).stdout
    return output.count("an assignment of tuples")


class TupleTests(unittest.TestCase):
    def test_each_form_is_found_once(self) -> None:
        for code in [
            "(a, b) = (x, y)",
            'let (a, b) = try (f(1, 2), ")")',
            "let (a, b) = (a, b)",
            "var (a, b): (Int, Int?) = (0, nil)",
            "if c { (a[0], b) = (x, y) }",
            "case .one(let x, let y): (a, b) = (x, y)",
            "(a, b) = (\n    x, y\n)",
        ]:
            with self.subTest(code):
                self.assertEqual(findings(code), 1)

    def test_swaps_and_unpacking_are_allowed(self) -> None:
        for code in [
            "(a, b) = (b, a)",
            "let (a, b) = pair",
            "let (a, b) = (f(1, 2) ?? pair)",
            "let (a, b) = (0..<n).reduce(into: (0, 0)) { _, _ in }",
            "var pair: (Int, Int) = (0, 0)",
            "if case let (a?, b?) = (x, y) {}",
        ]:
            with self.subTest(code):
                self.assertEqual(findings(code), 0)
