"""The last line and the exit code of Scripts/check, with steps that stand in for the real ones."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

LIB = Path(__file__).resolve().parents[2] / "Scripts" / "lib"


def run(steps, is_ci=False):
    """Returns the exit code and the lines of output."""
    environment = {**os.environ, "PYTHONPATH": str(LIB), "CI": "true" if is_ci else ""}
    script = f"set -euo pipefail\nsource '{LIB}/steps.sh'\nbegin_steps logs\n{steps}\nend_steps"
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run(["bash", "-c", script], cwd=folder, env=environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, encoding="utf-8", timeout=120)
    return done.returncode, done.stdout.splitlines()


CANNOT = """step hosts python3 -Bc 'import cluster; cluster.skip("three hosts", "needs root")'"""
COULD = "step lint echo 'missing: lint with ruff: not installed'"
NO_TOOL = """step page python3 -Bc '
import argparse, cluster, sys
options = argparse.Namespace(binary=sys.executable, time_bound=100)
sys.exit(cluster.run(lambda _: cluster.skip_missing("the page", "chromium"), options))'"""


class StepsTests(unittest.TestCase):
    def expect(self, steps, is_ci, code, *texts):
        found, lines = run(steps, is_ci)
        self.assertEqual(found, code, lines)
        for text in texts:
            self.assertIn(text, lines[-1])
        self.assertEqual("all checks passed" in lines[-1], "all checks passed" in texts)
        return lines

    def test_all_checks_pass_only_without_skips(self):
        self.expect("step one true\nstep two echo 'nothing was skipped: here'", True, 0, "all checks passed")

    def test_a_part_that_the_machine_cannot_run_is_named_and_passes(self):
        for is_ci in (False, True):
            self.expect(f"{CANNOT}\nstep last true", is_ci, 0, "three hosts: needs root")

    def test_a_part_that_the_machine_could_run_fails_only_in_ci(self):
        for steps, name in ((COULD, "lint with ruff"), (NO_TOOL, "the page")):
            self.expect(f"{CANNOT}\n{steps}", False, 0, name, "three hosts")
            self.expect(f"{CANNOT}\n{steps}", True, 1, "failed", name, "three hosts")

    def test_skips_in_the_background_count(self):
        self.expect(f"job() {{ {COULD}; }}\nin_background job", True, 1, "failed", "lint with ruff")

    def test_a_failed_step_is_named_and_ends_the_run(self):
        lines = self.expect(f"{CANNOT}\nstep broken false\nstep later true", False, 1, "broken", "three hosts")
        self.assertNotIn("== later: true", lines)

    def test_a_failure_in_the_background_is_named_and_shown(self):
        steps = "job() { step broken sh -c 'echo why; false'; step later true; }\nin_background job"
        self.assertIn("why", self.expect(steps, False, 1, "failed", "broken"))

    def test_a_failure_stops_the_background(self):
        # The sleeping process keeps the output open, so `run` returns only if it is stopped.
        steps = ("exec 9>&1\nmkfifo begun\njob() { step long sh -c 'echo >begun; exec sleep 1000'; }\n"
                 "in_background job\nread -r <begun\nstep broken false")
        self.expect(steps, False, 1, "broken")

    def test_two_lists_run_at_once_if_the_second_can_have_its_own_network(self):
        steps = ('in_own_network() { NETWORK=own "$@"; }\nmkfifo pipe\nfirst() { step one cat pipe; }\n'
                 """second() { step two "$@" sh -c 'echo $NETWORK >pipe'; }\ntwo_at_a_time first second""")
        self.assertIn("own", self.expect(steps, False, 0, "all checks passed"))

    def test_two_lists_run_in_turn_otherwise(self):
        steps = ("in_own_network() { false; }\nfirst() { step one touch ended; }\n"
                 'second() { step two "$@" ls ended; }\ntwo_at_a_time first second')
        self.assertIn("ended", self.expect(steps, False, 0, "all checks passed"))

    def test_a_failure_in_the_second_list_fails_the_run(self):
        self.expect('second() { step broken "$@" false; }\ntwo_at_a_time true second', False, 1, "broken")

    def test_each_step_has_its_time_on_record(self):
        lines = self.expect("step idle true\nstep busy python3 -c 'import time\nwhile time.process_time() < 1.5: pass'",
                            False, 0, "all checks passed")
        self.assertRegex("\n".join(lines[-4:-1]), r"seconds processor  step\n +\d+ +[1-9]  busy\n +\d+ +0  idle")

    def test_a_failed_step_has_its_time_on_record(self) -> None:
        for steps in ("step broken false", "keeps_going=true\nstep broken false", "build_step broken false",
                      "job() { step broken false; }\nin_background job"):
            with self.subTest(steps):
                lines = self.expect(steps, False, 1, "broken")
                self.assertRegex("\n".join(lines), r"seconds processor  step\n +\d+ +\d+  broken \(failed\)\n")

    def test_the_steps_of_the_check_have_different_names(self):
        script = ("source steps.sh; source whole-modules.sh; source lanes.sh\n"
                  'for lane in "${all_lanes[@]}"; do list_steps "$lane"; done')
        names = subprocess.check_output(["bash", "-c", script], cwd=LIB, encoding="utf-8").splitlines()
        self.assertIn("oldest Swift", names)
        self.assertCountEqual(names, set(names))

    def test_a_warning_of_the_compiler_fails_the_gate(self):
        for line, code in (("/a/B.swift:1:2: warning: unused", 1), ("n1 warning: a test's log", 0)):
            steps = f"source '{LIB}/lanes.sh'\nstep tests without_warnings echo \"{line}\""
            self.assertEqual(run(f"whole_modules=()\n{steps}")[0], code)
        self.assertEqual(run(f"whole_modules=()\nsource '{LIB}/lanes.sh'\nstep tests without_warnings false")[0], 1)

    def test_an_early_exit_is_a_failure(self):
        self.expect("exit 0", False, 1, "failed")

    def test_skipped_swift_tests_are_sorted_by_their_reason(self):
        def log(reason):
            return f"""echo '➜ Test "a lock" skipped{reason}' >log\nstep test report_skipped_tests log"""
        self.expect(log(': "CONCLAVE_MEASURE=1 runs it"'), True, 0, "all checks passed")
        self.expect(log(': "this machine has one processor"'), True, 0, '"a lock"')
        self.expect(log(': "no compiler to ask"'), True, 1, '"a lock"')
        self.expect(log("."), True, 1, '"a lock"')
