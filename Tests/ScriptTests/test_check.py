"""The options of Scripts/check, in a repository where a fake command replaces that of each step."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parents[2] / "Scripts"

# Scripts/check reads this in place of whole-modules.sh, after steps.sh.
FAKES = """
whole_modules=(fake)
with_assertions=(fake)
swift() { false; }
in_own_network() { "$@"; }
eval "real_$(declare -f run_step)"
run_step() { real_run_step "$1" "$2" fake "$2"; }
fake() {
    echo "$1" >>ran
    [[ ! -e "$1.fake" ]] || source "./$1.fake"
}
"""
BUILDS = ["debug programs", "optimized programs", "optimized tests", "debug tests", "build with the thread sanitizer"]
OF_CHANGES = ["gate", "optimized", "servers", "platforms"]


class CheckTests(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.root)}
        (self.root / "Scripts/lib").mkdir(parents=True)
        for name in ("check", "lib/steps.sh", "lib/lanes.sh"):
            shutil.copy(SCRIPTS / name, self.root / "Scripts" / name)
        (self.root / "Scripts/lib/whole-modules.sh").write_text(FAKES)
        (self.root / ".gitignore").write_text(".build-*/\n/ran\n*.fake\n")
        self.git("init")
        self.commit()

    def git(self, *words: str) -> None:
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *words], cwd=self.root,
                       env=self.environment, capture_output=True, check=True)

    def commit(self) -> None:
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "-m", "Change")

    def fake(self, step: str, command: str) -> None:
        (self.root / f"{step}.fake").write_text(command)

    def check(self, *words: str, code: int = 0) -> list[str]:
        (self.root / "ran").write_text("")
        done = subprocess.run([str(self.root / "Scripts/check"), *words], env=self.environment, capture_output=True,
                              text=True, timeout=300, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.errors = done.stderr
        return done.stdout.splitlines()

    def ran(self) -> list[str]:
        return (self.root / "ran").read_text().splitlines()

    def steps(self, *lanes: str) -> list[str]:
        return self.check(*(word for lane in lanes for word in ("--only", lane)), "--list")

    def test_a_plain_run_passes_each_step_for_its_commit_and_builds_once(self) -> None:
        self.assertRegex(self.check()[-1], "all checks passed .*: gate; optimized; servers; platforms$")
        self.assertCountEqual(self.ran(), BUILDS + self.steps(*OF_CHANGES))
        self.assertEqual(len(self.check("--status")), 1)
        self.check("--only", "pending")
        self.assertEqual(self.ran(), [])
        self.assertEqual(self.steps(*OF_CHANGES) + self.check("--full", "--only", "pending", "--list"),
                         self.check("--full", "--list"))
        self.commit()
        self.assertIn("not run: tests", self.check("--status", code=1))

    def test_a_change_chooses_its_lanes_whether_or_not_it_is_committed(self) -> None:
        for name, lanes in [
            ("CHANGELOG.md", []),
            ("Sources/Store/README.md", []),
            ("Demos/README.md", []),
            ("Sources/Manual/README.md", ["platforms"]),
            ("Tests/Mistakes/A.swift", ["platforms"]),
            ("Demos/Bank/A.swift", OF_CHANGES[1:]),
            ("Tests/Store/KeyValueTests/A.swift", ["optimized"]),
            ("Sources/Manual/Actors/Ü.md", ["platforms"]),
            ("Scripts/scenarios/advice", ["servers"]),
            ("Sources/Faults/ConclaveSimulation/A.swift", ["optimized", "platforms"]),
            ("Sources/Actors/Conclave/A.swift", OF_CHANGES[1:]),
            ("Sources/Raft/RaftLog/A.swift", OF_CHANGES[1:]),
            ("Package.swift", OF_CHANGES[1:]),
        ]:
            with self.subTest(name):
                (self.root / name).parent.mkdir(parents=True, exist_ok=True)
                (self.root / name).touch()
                self.assertEqual(self.check("--since", "HEAD", "--list"), self.steps("gate", *lanes))
                self.commit()
                self.assertEqual(self.check("--since", "HEAD~", "--list"), self.steps("gate", *lanes))

    def test_changes_count_from_the_main_branch_of_the_origin(self) -> None:
        self.git("update-ref", "refs/remotes/origin/main", "HEAD")
        self.assertEqual(self.check("--list"), self.steps("gate"))
        (self.root / "README.md").touch()
        self.commit()
        self.assertEqual(self.check("--list"), self.steps("gate", "platforms"))

    def test_ci_runs_the_gate_with_the_test_command_of_the_readme(self) -> None:
        self.assertIn("\nScripts/check --only gate\n", (SCRIPTS.parent / ".ci/run").read_text())
        self.assertIn('step "tests" without_warnings Scripts/test\n', (SCRIPTS / "lib/lanes.sh").read_text())

    def test_the_output_of_a_failure_outlasts_later_runs(self) -> None:
        self.fake("links", "echo why; false")
        self.check("--only", "links", code=1)
        self.check("--only", "imports")
        self.assertEqual([file.read_text() for file in self.root.glob(".build-check/failures/*/links")], ["why\n"])

    def test_saved_times_replace_only_those_of_a_run_that_has_passed(self) -> None:
        file = self.root / "Scripts/lib/step-seconds"
        old = ["    999       999  links", "    999       999  repeated suites"]
        file.write_text("\n".join(old) + "\n")
        self.fake("smoke", "false")
        self.check("--only", "gate", "--keep-going", "--save-times", code=1)
        self.assertEqual(file.read_text().splitlines(), old)
        self.fake("smoke", "true")
        self.check("--only", "gate", "--only", "backup", "--save-times")
        lines = file.read_text().splitlines()
        self.assertEqual([line for line in lines if line in old], old[1:])
        self.assertEqual([line[19:] for line in lines],
                         sorted([*self.steps("gate"), *BUILDS[:2], "backup", "lane gate", "repeated suites"]))

    def test_a_run_needs_no_repository(self) -> None:
        shutil.rmtree(self.root / ".git")
        self.check("--only", "links")

    def test_only_runs_the_chosen_steps_and_the_builds_before_them_in_their_lanes(self) -> None:
        self.assertRegex(self.check("--only", "rules")[-1], "passed .*: rules$")
        self.assertEqual(self.ran(), self.steps("rules"))
        self.check("--only", "rolling upgrade of the store", "--only", "links")
        self.assertEqual(self.ran(), ["links", "release build of conclave", "rolling upgrade of the store"])

    def test_the_help_names_each_lane_and_no_step_hides_one(self) -> None:
        lanes = re.findall(r"^  ([a-z]+)  +\S", "\n".join(self.check("--help")), re.MULTILINE)
        steps = self.check("--full", "--list")
        self.assertEqual([step for lane in lanes for step in self.steps(lane)], steps)
        self.assertFalse({*lanes, "rules", "pending"} & set(steps))

    def test_the_last_release_has_its_rolling_upgrades(self) -> None:
        self.assertEqual(self.check("--only", "upgrades", "--list"), [
            "rolling upgrade of the store", "rolling upgrade with reused ids", "rolling upgrade of durable actors",
            "rolling upgrades and rollbacks", "rolling upgrade of jobs"])

    def test_a_wrong_choice_runs_nothing_and_keeps_the_logs_of_the_last_run(self) -> None:
        self.check("--only", "links")
        for words in (["--only", "link"], ["--since", "no-commit"], ["--since", "HEAD", "--full"], ["--bogus"],
                      ["--list", "--status"]):
            self.check(*words, "--only", "links", code=2)
            self.assertEqual(self.ran(), [])
            self.assertTrue((self.root / ".build-check/steps/links.step").exists())

    def test_an_option_without_its_value_is_a_wrong_choice(self) -> None:
        for option in ("--only", "--since"):
            for rest in ([], [""], ["--full"]):
                with self.subTest(option=option, rest=rest):
                    self.check(option, *rest, code=2)
                    self.assertIn(f"{option} takes a", self.errors)

    def test_a_wrong_name_for_only_is_refused_in_each_place(self) -> None:
        for names in (["link", "links"], ["links", "link"]):
            self.check("--only", names[0], "--only", names[1], code=2)

    def test_only_a_full_run_downloads_the_real_clients(self) -> None:
        self.assertIn("real clients", self.check("--full", "--list"))
        self.assertNotIn("real clients", self.check("--list"))

    def test_keep_going_names_all_failures_and_pending_repeats_them(self) -> None:
        for step in ("links", "smoke"):
            self.fake(step, "false")
        self.assertRegex(self.check("--keep-going", code=1)[-1], "failed .*: (links; smoke|smoke; links)$")
        self.assertEqual(self.check("--status", code=1)[:-1], ["failed: links", "failed: smoke"])
        self.fake("links", "true")
        self.check("--only", "pending", code=1)
        self.assertCountEqual(self.ran(), ["links", "debug programs", "smoke"])
        self.assertEqual(self.check("--status", code=1)[:-1], ["passed, failed before: links", "failed: smoke"])

    def test_a_failed_build_ends_a_run_that_keeps_going(self) -> None:
        self.fake("debug programs", "false")
        self.check("--keep-going", code=1)
        self.assertNotIn("smoke", self.ran())

    def test_the_status_names_steps_with_skipped_parts(self) -> None:
        self.fake("imports", "echo 'skipped: a part: needs root'")
        self.fake("links", "echo 'missing: a part: not installed'")
        self.check("--only", "rules")
        self.assertEqual(self.check("--status", code=1)[:2], ["passed with skips: imports", "incomplete: links"])
        self.assertEqual(self.check("--only", "pending", "--list")[0], "links")

    def test_no_result_counts_after_a_change_even_if_it_is_undone(self) -> None:
        self.fake("imports", "touch Scripts/new")
        self.fake("links", "rm Scripts/new")
        self.check("--only", "rules")
        self.assertEqual(self.check("--status", code=1)[:2], ["not run: imports", "not run: links"])

    def test_a_run_with_a_changed_file_counts_for_no_commit(self) -> None:
        (self.root / "Scripts/lib/whole-modules.sh").write_text(FAKES + "\n")
        self.check("--only", "links")
        self.assertIn("not run: links", self.check("--status", code=1))

    def test_a_run_with_a_new_file_in_any_folder_counts_for_no_commit(self) -> None:
        (self.root / ".ci").mkdir()
        for name in ("Package@swift-6.2.swift", ".ci/new"):
            with self.subTest(name):
                self.commit()
                (self.root / name).touch()
                self.check("--only", "links")
                (self.root / name).unlink()
                self.assertIn("not run: links", self.check("--status", code=1))

    def test_ignored_files_and_caches_of_python_are_no_change(self) -> None:
        for folder in (".build-other", "Scripts/lib/__pycache__"):
            (self.root / folder).mkdir()
            (self.root / folder / "new").touch()
        self.check("--only", "links")
        self.assertNotIn("not run: links", self.check("--status", code=1))


class OtherScriptTests(unittest.TestCase):
    def test_docs_refuses_an_option_without_its_value(self) -> None:
        done = subprocess.run([SCRIPTS / "docs", "--build"], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 2, done.stderr)

    def test_the_files_of_a_failed_simulation_are_no_change(self) -> None:
        self.assertIn("/conclave-seed-*", (SCRIPTS.parent / ".gitignore").read_text().splitlines())
