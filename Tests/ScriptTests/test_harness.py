"""How Scripts/scenarios/harness counts the runs that catch the bug, with a program that stands in for the demo."""

import subprocess
import tempfile
import unittest
from pathlib import Path

HARNESS = Path(__file__).resolve().parents[2] / "Scripts/scenarios/harness"
CLEAN = "the history is linearizable"

# The first runs with the bug fail with the given line.
DEMO = """#!/bin/sh
[ "$1" = --bug ] || {{ echo '{clean}'; exit 0; }}
echo >>"$0.runs"
[ $(wc -l <"$0.runs") -gt {failures} ] || {{ echo '{line}'; exit 1; }}
echo 'not linearizable'
"""


def run_harness(failures: int, line: str) -> tuple[int, str]:
    with tempfile.TemporaryDirectory() as folder:
        demo = Path(folder, "demo-tortured-locks")
        demo.write_text(DEMO.format(clean=CLEAN, failures=failures, line=line))
        demo.chmod(0o755)
        done = subprocess.run([HARNESS, "--programs", folder, "--only-demo", "--runs", "20"],
                              capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


class HarnessTests(unittest.TestCase):
    def test_one_run_of_twenty_may_miss_the_bug(self) -> None:
        code, printed = run_harness(1, CLEAN)
        self.assertEqual(code, 0, printed)
        self.assertIn("caught in 19 of 20 runs", printed)

    def test_two_may_not(self) -> None:
        code, printed = run_harness(2, CLEAN)
        self.assertEqual(code, 1, printed)
        self.assertIn("caught in only 18 of 20 runs", printed)

    def test_another_failure_is_no_miss(self) -> None:
        code, printed = run_harness(1, "Fatal error")
        self.assertEqual(code, 1, printed)
        self.assertIn("the demo has failed", printed)
