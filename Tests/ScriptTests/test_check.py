"""The options of Scripts/check, in a repository where a fake command replaces that of each step."""

import os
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
only_debug_tests() { :; }
partial_package() { :; }
eval "real_$(declare -f run_step)"
run_step() { real_run_step "$1" "$2" fake "$2"; }
fake() {
    echo "$1" >>ran
    [[ ! -e "$1.fake" ]] || source "./$1.fake"
}
"""
BUILDS = ["debug build", "optimized build"]


class CheckTests(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.root)}
        (self.root / "Scripts/lib").mkdir(parents=True)
        for name in ("check", "lib/steps.sh", "lib/partial-package.sh"):
            shutil.copy(SCRIPTS / name, self.root / "Scripts" / name)
        (self.root / "Scripts/lib/whole-modules.sh").write_text(FAKES)
        (self.root / ".gitignore").write_text(".build-*/\n/ran\n*.fake\n")
        self.git("init")
        self.commit()

    def git(self, *words: str) -> None:
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.com", *words], cwd=self.root,
                       env=self.environment, capture_output=True, check=True)

    def commit(self) -> None:
        self.git("add", "Scripts", ".gitignore")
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

    def test_a_plain_run_passes_each_step_for_its_commit(self) -> None:
        self.assertIn("all checks passed", self.check()[-1])
        self.assertCountEqual(self.ran(), self.check("--list"))
        self.assertEqual(len(self.check("--status")), 1)
        self.check("--only", "pending")
        self.assertEqual(self.ran(), [])
        self.assertEqual(self.check("--full", "--only", "pending", "--list"), self.check("--only", "long", "--list"))
        self.commit()
        self.assertIn("not run: tests", self.check("--status", code=1))

    def test_a_run_needs_no_repository(self) -> None:
        shutil.rmtree(self.root / ".git")
        self.check("--only", "links")

    def test_from_continues_a_failed_run_even_after_only(self) -> None:
        self.fake("first tests", "false")
        self.check(code=1)
        self.assertEqual(self.ran()[-1], "first tests")
        self.fake("first tests", "true")
        self.check("--only", "links")
        self.check("--from", "first tests")
        self.assertCountEqual(self.ran(), [*BUILDS, "first tests", "stress under the thread sanitizer"])

    def test_only_runs_the_chosen_steps_and_the_builds_before_them(self) -> None:
        self.assertIn("Skipped: all other checks", self.check("--only", "rules")[-1])
        self.assertEqual(self.ran(), self.check("--only", "rules", "--list"))
        self.check("--only", "kill leader", "--only", "links")
        self.assertCountEqual(self.ran(), ["links", *BUILDS, "release build", "kill leader"])

    def test_each_group_has_steps_and_hides_none(self) -> None:
        steps = self.check("--full", "--list")
        for group in ("rules", "simulations", "clusters", "upgrades", "benchmarks", "long", "pending"):
            self.assertNotIn(group, steps)
            self.assertGreater(len(self.check("--only", group, "--list")), 1)

    def test_the_last_release_has_its_rolling_upgrades(self) -> None:
        self.assertEqual(self.check("--only", "upgrades", "--list"), [
            "rolling upgrade of the store", "rolling upgrade with reused ids", "rolling upgrade of durable actors",
            "rolling upgrades and rollbacks", "rolling upgrade of jobs"])

    def test_a_wrong_choice_runs_nothing(self) -> None:
        for words in (["--only", "link"], ["--from", "tests"], ["--status"]):
            self.check(*words, "--only", "links", code=2)
            self.assertEqual(self.ran(), [])

    def test_an_option_without_its_value_is_a_wrong_choice(self) -> None:
        for option in ("--only", "--from"):
            for rest in ([], [""], ["--full"]):
                with self.subTest(option=option, rest=rest):
                    self.check(option, *rest, code=2)
                    self.assertIn(f"{option} takes a step", self.errors)

    def test_from_with_a_long_step_asks_for_full(self) -> None:
        self.check("--from", "kill leader", code=2)
        self.assertIn("Add --full", self.errors)
        self.check("--full", "--from", "stress under the thread sanitizer", code=2)
        self.assertIn("Leave out --full", self.errors)

    def test_a_wrong_step_for_from_keeps_the_logs_of_the_last_run(self) -> None:
        self.check("--only", "links")
        for words in ([], ["--list"]):
            self.check("--from", "link", *words, code=2)
            self.assertIn("no step 'link'", self.errors)
            self.assertTrue((self.root / ".build-check/steps/links.step").exists())

    def test_a_wrong_name_for_only_is_refused_in_each_place(self) -> None:
        for names in (["link", "links"], ["links", "link"]):
            self.check("--only", names[0], "--only", names[1], code=2)

    def test_the_help_says_which_builds_only_runs(self) -> None:
        self.assertIn("the builds that come before it in --full --list", " ".join(" ".join(self.check("-h")).split()))

    def test_the_comparison_with_otp_is_a_long_step(self) -> None:
        self.assertIn("comparison with OTP", self.check("--only", "long", "--list"))
        self.assertNotIn("comparison with OTP", self.check("--list") + self.check("--only", "benchmarks", "--list"))

    def test_only_a_full_run_downloads_the_real_clients(self) -> None:
        self.assertIn("real clients", self.check("--full", "--list"))
        self.assertNotIn("real clients", self.check("--list"))

    def test_keep_going_names_all_failures_and_pending_repeats_them(self) -> None:
        for step in ("links", "smoke"):
            self.fake(step, "false")
        self.assertRegex(self.check("--keep-going", code=1)[-1], "failed .*: links; smoke$")
        self.assertEqual(self.check("--status", code=1)[:-1], ["failed: links", "failed: smoke"])
        self.fake("links", "true")
        self.check("--only", "pending", code=1)
        self.assertCountEqual(self.ran(), ["links", *BUILDS, "smoke"])
        self.assertEqual(self.check("--status", code=1)[:-1], ["passed, failed before: links", "failed: smoke"])

    def test_a_failed_build_ends_a_run_that_keeps_going(self) -> None:
        self.fake("debug build", "false")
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
        (self.root / "Scripts/lib/partial-package.sh").write_text("")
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
