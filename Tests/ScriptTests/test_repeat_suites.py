"""The counts and the verdict of Scripts/repeat-suites, with a program that stands in for the built tests."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from collections import Counter
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parents[2] / "Scripts"

# Each suite has one test. The suite's name says how it behaves.
BUNDLE = r"""
import os, re, signal, sys
suites = ["MTests." + name for name in os.environ["SUITES"].split()]
if "--list-tests" in sys.argv:
    print("\n".join(suite + "/test()" for suite in suites))
    sys.exit()
cases = ""
for suite in filter(re.compile(sys.argv[sys.argv.index("--filter") + 1]).search, suites):
    with open("ran", "a") as ran:
        print(suite.split(".")[1], file=ran)
    print("output of", suite, flush=True)
    if "Crash" in suite:
        sys.exit(4)
    if "Hang" in suite:
        signal.pause()
    inner = "<failure/>" if "Chance" in suite and open("ran").read().count("Chance") == 2 else ""
    if "Lost" not in suite:
        cases += f'<testcase classname="{suite}" name="test()" time="{40 if "Long" in suite else 0}">{inner}</testcase>'
with open(sys.argv[sys.argv.index("--xunit-output") + 1], "w") as file:
    file.write(f"<testsuite>{cases}</testsuite>")
sys.exit("failure" in cases)
"""


class RepeatSuitesTests(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        for folder in ("Scripts/lib", "Tests/Area/MTests"):
            (self.root / folder).mkdir(parents=True)
        for name in ("repeat-suites", "lib/suite_queue.py", "lib/suite-seconds"):
            shutil.copy(SCRIPTS / name, self.root / "Scripts" / name)
        (self.root / "Tests/Area/MTests/Values.swift").write_text("@Suite(.admitted(.computing))\nstruct Values {}")
        bundle = self.root / "conclavePackageTests.xctest"
        bundle.write_text(f"#!{sys.executable} -S" + BUNDLE)
        bundle.chmod(0o755)

    def repeat(self, suites: str, *words: str, code: int = 0) -> str:
        command = [str(self.root / "Scripts/repeat-suites"), "--build", str(self.root), "--times", "3", "--busy", "1",
                   "--processes", "1", *words]
        done = subprocess.run(command, env={**os.environ, "SUITES": suites}, capture_output=True, text=True,
                              timeout=120, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def test_a_long_suite_runs_less_often_and_a_computing_one_never(self) -> None:
        self.assertIn("ok: 5 runs", self.repeat("Short Long Values"))
        self.assertEqual(Counter((self.root / "ran").read_text().split()), {"Short": 3, "Long": 2})

    def test_each_pattern_must_choose_a_suite(self) -> None:
        self.assertEqual(self.repeat("Short Long", "--list", "Sh"), "MTests.Short\n")
        self.repeat("Short Long", "Sh", "Other", code=2)

    def test_one_failure_fails_the_run_and_only_its_output_stays(self) -> None:
        self.assertIn("FAILED: 3 runs", self.repeat("Chance", code=1))
        [log] = self.root.rglob("*.log")
        self.assertIn("output of MTests.Chance", log.read_text())

    def test_a_crash_a_hang_and_a_lost_result_are_failures(self) -> None:
        self.assertIn("ended with code 4", self.repeat("Crash", code=1))
        self.assertIn("hung", self.repeat("Hang", "--hang-minutes", "0.001", code=1))
        self.assertIn("0 results for 1 tests", self.repeat("Lost", code=1))

    def test_a_run_that_lacks_time_is_incomplete(self) -> None:
        self.assertRegex(self.repeat("Short", "--minutes", "0.0001"), "\nmissing: .*\nrepeat-suites: incomplete")
