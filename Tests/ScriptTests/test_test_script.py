"""The queue, the areas and the verdict of Scripts/test, with a program that stands in for swift."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parents[2] / "Scripts"
sys.path.insert(0, str(SCRIPTS / "lib"))
import suite_queue

# Runs the listed tests that match the filter. A test's name says how it behaves.
SWIFT = r"""
import os, re, sys
words = sys.argv[1:]
tests = os.environ["TESTS"].split()
if words[0] == "build":
    area = os.environ.get("CONCLAVE_TEST_AREA")
    print(os.getcwd() + "/bin" if "--show-bin-path" in words else f"built {area} {words}")
    sys.exit()
if "list" in words:
    print("\n".join(tests))
    sys.exit()
cases, code = "", 0
for test in tests:
    if not re.search(words[words.index("--filter") + 1], test + "/File.swift:1:2") or "lost" in test:
        continue
    with open("ran", "a") as ran:
        print(test, file=ran)
    if "crash" in test:
        sys.exit("Fatal error: on purpose")
    if "meet" in test:
        # Opening a named pipe waits for the other process.
        open("pipe", "w" if "A" in test else "r").close()
    inner = "<failure/>" if "fail" in test else "<skipped/>" if "skip" in test else ""
    if "skip" in test:
        print('> Test "a lock" skipped: "this machine has one processor"')
    code = code or "fail" in test or "leak" in test
    *names, name = re.split("[./]", test.removesuffix("/File.swift:3:4"))
    case = f'<testcase classname="{".".join(names)}" name="{name}" time="2">{inner}</testcase>'
    cases += case * (2 if "twice" in test else 1)
with open(words[words.index("--xunit-output") + 1], "w") as file:
    file.write(f"<testsuites><testsuite>{cases}</testsuite></testsuites>")
sys.exit(int(code))
"""


class TestScriptTests(unittest.TestCase):
    def run_script(self, tests, *words):
        """Returns the exit code and the lines of output."""
        self.root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        shutil.copytree(SCRIPTS, self.root / "Scripts")
        (self.root / "Scripts/lib/suite-seconds").write_text("M.A 100\nM.B 100\nM.Gone 5\n")
        for folder in ("Raft/LogTests", "Raft/FailoverTests", "Raft/Helper", "Store/KeyTests", "Store/ValueTests",
                       "Support/Helper"):
            (self.root / "Tests" / folder).mkdir(parents=True)
        os.mkfifo(self.root / "pipe")
        (self.root / "swift").write_text(f"#!{sys.executable} -S" + SWIFT)
        (self.root / "swift").chmod(0o755)
        environment = {**os.environ, "PATH": f"{self.root}:{os.environ['PATH']}", "TESTS": " ".join(tests),
                       "CONCLAVE_TEST_AREA": "Inherited"}
        done = subprocess.run([self.root / "Scripts/test", *words], env=environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, encoding="utf-8", timeout=120)
        return done.returncode, done.stdout.splitlines()

    def test_each_test_runs_once(self):
        tests = ["M.A/a()", "M.A/Inner/a()", "M.AB/a(x:)", "M.B/skip()", "M.B/a()/File.swift:3:4", "MM.A/a()",
                 "M.free()"]
        code, lines = self.run_script(tests)
        self.assertEqual(code, 0, lines)
        self.assertCountEqual((self.root / "ran").read_text().split(), tests)
        self.assertIn('skipped: test "a lock": this machine has one processor', lines)
        self.assertRegex(lines[-1], r"^test: ok: 6 passed, 0 failed, 1 skipped in \d+ s$")
        self.assertIn("M.A 4\n", (self.root / "bin/test-logs/suite-seconds").read_text())

    def test_two_processes_run_at_once(self):
        self.assertEqual(self.run_script(["M.A/meet()", "M.B/meet()"])[0], 0)

    def test_each_kind_of_failure_fails_the_run_and_the_other_suites_still_run(self):
        for test, reason, counts in [
            ("fail()", "M.A/fail() failed", "1 passed, 1 failed"),
            ("crash()", "Fatal error: on purpose", "1 passed, 1 failed"),
            ("lost()", "1 tests have no result, in M.A", "1 passed, 1 failed"),
            ("twice()", "M.A/twice() ran more often", "3 passed, 0 failed"),
            ("leak()", "a process ended with code 1", "2 passed, 0 failed"),
        ]:
            with self.subTest(test):
                code, lines = self.run_script([f"M.A/{test}", "M.C/a()"])
                self.assertEqual(code, 1)
                self.assertIn(reason, "\n".join(lines))
                self.assertIn(f"FAILED: {counts}", lines[-1])
                self.assertTrue(list(self.root.glob("bin/test-logs-failed-*/01.log")))

    def test_a_build_without_tests_fails(self):
        self.assertEqual(self.run_script([])[0], 1)

    def test_the_area_and_the_options_reach_the_build(self):
        for words, built in [
            (["Raft"], "built Raft ['build', '--scratch-path', '.build-quick'"),
            (["Tests/Raft/LogTests/", "-c", "debug"], "built Raft/LogTests ['build', '-c', 'debug', '--build-tests']"),
            (["--optimized", "Raft"], "built Raft ['build', '-c', 'release'"),
            (["--optimized"], "'-assert-config', '-Xswiftc', 'Debug', '--scratch-path', '.build-optimized'"),
            (["--scratch-path", "Raft"], "built Raft Store ['build', '--scratch-path', 'Raft', '--build-tests']"),
        ]:
            with self.subTest(words):
                code, lines = self.run_script(["M.A/a()"], *words)
                self.assertEqual(code, 0)
                self.assertIn(built, lines[0])

    def test_the_verdict_of_first_names_the_other_folders(self):
        for test, status, word in [("M.A/a()", 0, "ok"), ("M.A/fail()", 1, "FAILED")]:
            code, lines = self.run_script([test], "--first")
            self.assertEqual(code, status)
            self.assertIn("['build', '--scratch-path', '.build-quick'", lines[0])
            self.assertRegex(
                lines[-1], rf"^test: {word}: .* s\. Left out: Raft/LogTests, Store\. To run all tests: Scripts/test$")

    def test_first_and_raft_build_neither_the_actor_cluster_nor_simulated_servers(self):
        manifest = (SCRIPTS.parent / "Package.swift").read_text()
        needs = dict(re.findall(r'name: "(\w+)",\s+dependencies: \[(.*?)\]', manifest, re.S))
        folders = self.run_script(["M.A/a()"], "--first")[1][0].split("[")[0].split()[1:]
        self.assertEqual(len(folders), 3)
        built = []
        for folder in [*folders, "Raft/ConclaveRaftTests"]:
            self.assertIn(f'path: "Tests/{folder}"', manifest)
            built.append(Path(folder).name)
        for target in built:
            built += [name for name in re.findall(r"\w+", needs.get(target, "")) if name not in built]
        self.assertIn("ConclaveNet", built)
        # The generated programs of actors need the simulation of one process.
        self.assertEqual([name for name in built if re.search("Cluster|Simulat", name)],
                         ["ConclaveActorSimulation", "ConclaveSimulationPlatform"])

    def test_first_with_an_area_or_after_an_option_builds_nothing(self):
        for words in (["--first", "Raft"], ["Raft", "--first"], ["-c", "debug", "--first"], ["Raft", "--optimized"]):
            with self.subTest(words):
                code, [line] = self.run_script(["M.A/a()"], *words)
                self.assertEqual(code, 2)
                self.assertIn("either --first or one area", line)

    def test_a_wrong_area_builds_nothing_and_names_the_right_ones(self):
        for area in ("Raf", "Support", "Raft/Helper", ""):
            with self.subTest(area):
                code, [line] = self.run_script(["M.A/a()"], area)
                self.assertEqual(code, 2)
                self.assertIn(f"'{area}' is not an area. Use one of Raft, Store,", line)

    def test_long_suites_come_first_and_short_ones_share_a_process(self):
        seconds = {f"short{number:03}": 0.5 for number in range(100)} | {"long": 60, "longest": 90}
        batches = list(suite_queue.batches(seconds))
        self.assertEqual(batches[:2], [["longest"], ["long"]])
        self.assertCountEqual([suite for batch in batches for suite in batch], seconds)
        self.assertLess(len(batches), 10)
