"""The comparison with OTP: its names, its verdicts and its shrinking. These tests need neither Erlang nor Swift."""

import re
import subprocess
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "Scripts" / "lib"))
from otp_comparison import RARE_PATH, Agreement, Difference, Judge
from otp_drawing import draw, is_comparable
from otp_excuses import EXCUSES
from otp_planted import PLANTED
from otp_scenarios import parse
from otp_shrinking import shrink, simplifications

PAIR = "supervisor s0 - strategy=one_for_all\nworker w1 s0\nworker w2 s0 restart=transient"
START = "s0 start,w1 start,w2 start|"
RESTART = "w1 end failed,w2 end shutdown,w1 start,w2 start"


class Recorded:
    """Prints these logs in turn."""

    def __init__(self, *logs):
        self.logs = logs

    def run(self, scenario, seeds):
        return [START + self.logs[seed % len(self.logs)] for seed in seeds]


def verdict(mine, *theirs, scenario=PAIR + "\nfail w1"):
    return Judge(Recorded(mine), Recorded(*theirs)).verdict(parse(scenario), range(1))


class NameTests(unittest.TestCase):
    def test_each_name_in_the_program_has_one_row(self):
        files = [*ROOT.glob("Scripts/lib/otp_*.py"), *ROOT.glob("Scripts/peers/supervision/*.erl"),
                 *ROOT.glob("Tests/Programs/SupervisionScenarios/*.swift")]
        comment = re.compile(r"(?:#|%|//) ([A-Z]+(?:_[A-Z]+)+)\b")
        names = {name for file in files for name in comment.findall(file.read_text())} | set(EXCUSES)
        page = (ROOT / "Sources/Manual/Reference/FromOTP.md").read_text()
        table = page.split("## Differences in supervision")[1].split("\n## ")[0]
        rows = [line.split("|")[1].strip(" `") for line in table.splitlines() if line.startswith("|")][2:]
        self.assertEqual(sorted(rows), sorted(names))


class ComparisonTests(unittest.TestCase):
    def assert_differs(self, found, kind):
        self.assertIsInstance(found, Difference)
        self.assertEqual(found.kind, kind)

    def test_equal_logs_agree(self):
        self.assertEqual(verdict(RESTART, RESTART), Agreement(2))

    def test_each_kind_of_fact_can_differ(self):
        for kind, mine in [
            ("alive", "w1 end failed,w2 end shutdown,w1 start"),
            ("starts", "w1 end failed,w1 start"),
            ("reference", RESTART + ",w2 renewed"),
            ("mail", "w2 handled," + RESTART),
            ("reasons", RESTART.replace("shutdown", "killed")),
            ("times", RESTART.replace("w1 start", "@2,w1 start")),
            ("exit", RESTART + ",w1 exit w2 shutdown"),
            ("down", RESTART + ",w1 down w2 shutdown"),
            ("order", "w1 end failed,w2 end shutdown,w2 start,w1 start"),
        ]:
            with self.subTest(kind):
                self.assert_differs(verdict(mine, RESTART), kind)

    def test_a_rare_outcome_of_otp_counts(self):
        rare = "w1 end failed,w1 start"
        self.assertEqual(verdict(rare, *[RESTART] * 150, rare), Agreement(2))

    def test_a_race_excuses_a_reason(self):
        found = verdict(RESTART.replace("shutdown", "killed"), RESTART, RESTART.replace("shutdown", "failed"))
        self.assertEqual(found.uses, {"a race in OTP: reasons": 1})

    def test_a_race_excuses_no_start(self):
        self.assert_differs(verdict(f"{RESTART},{RESTART}", RESTART, "w1 end failed,w1 start"), "starts")

    def test_a_race_excuses_the_starts_of_a_loop_that_both_sides_have(self):
        turn = "w1 end noproc,w1 start"
        mine = ",".join([turn] * 4)
        self.assertIn("a race in OTP: starts", verdict(mine, turn, f"{turn},{turn}").uses)
        self.assert_differs(verdict(mine, turn, ""), "starts")

    def test_later_steps_are_compared_only_with_runs_that_took_the_same_path(self):
        lost, scenario = "w1 end failed,w2 end shutdown,w1 start", PAIR + "\nfail w1\nkill w2"
        theirs = [f"{RESTART}|w2 end killed", f"{lost}|"]
        self.assert_differs(verdict(f"{RESTART}|", *theirs, scenario=scenario), "alive")
        found = verdict(f"{RESTART}|", theirs[0], *[theirs[1]] * 99, scenario=scenario)
        self.assertEqual((found.compared_steps, found.uses), (2, {RARE_PATH: 1}))

    def test_a_link_that_awaits_a_restart_may_save_starts_but_not_cost_any(self):
        missed = f"w1 end failed,w2 end failed,w2 start,w2 missed w1,{RESTART.replace('w1 end failed,', '')}"
        self.assertEqual(verdict(RESTART, missed).uses, {"LINK_AWAITS_RESTART": 1})
        self.assert_differs(verdict(",".join([RESTART] * 3), missed), "starts")
        self.assert_differs(verdict("w1 end failed,w2 end shutdown,w1 start", missed), "alive")

    def test_a_child_that_finished_before_the_restart_gets_a_new_reference(self):
        early = "w2 end shutdown,w1 end failed,w1 start,w2 start"
        self.assertEqual(verdict(early + ",w2 renewed", early).uses, {"FINISHED_CHILD_GETS_NEW_REFERENCE": 1})

    def test_a_failed_simulation_is_a_difference(self):
        conclave = Recorded()
        conclave.run = lambda scenario, seeds: ["error: livelock"]
        self.assert_differs(Judge(conclave, Recorded(RESTART)).verdict(parse(PAIR), range(1)), "error")


class ScenarioTests(unittest.TestCase):
    def test_a_seed_always_draws_the_same_scenario_and_its_text_can_be_read(self):
        for seed in range(200):
            scenario = draw(seed)
            self.assertEqual(parse(str(scenario)), draw(seed))
            self.assertTrue(all(is_comparable(scenario, event) for event in scenario.events))

    def test_mail_waits_at_a_stop_only_where_both_sides_finish_it(self):
        tree = parse("supervisor s0 -\nworker w1 s0 traps=yes shutdown=2\nworker w2 s0")
        for event, expected in ("s0 w1", True), ("s0 w1 w1", False), ("s0 w2", False), ("w2 w2", True):
            self.assertEqual(is_comparable(tree, ("stop", *event.split())), expected, event)
        self.assertTrue(any(event[0] == "stop" and event[2:] for seed in range(20) for event in draw(seed).events))

    def test_each_planted_translation_changes_scenarios(self):
        for planted in PLANTED:
            self.assertTrue(any(planted(draw(seed)) != draw(seed) for seed in range(20)), planted.title)

    def test_shrinking_keeps_only_what_the_difference_needs(self):
        large = parse(PAIR + " significant=yes\nsupervisor s3 s0\nworker w4 s3 link=w2\nkill w4\nfail w2\nstop s0")
        small = shrink(large, lambda one: ("fail", "w2") in one.events and "significant" in one.node("w2").settings)
        self.assertEqual(str(small), "supervisor s0 -\nworker w2 s0 restart=transient significant=yes\nfail w2")

    def test_a_simplification_names_no_missing_node(self):
        for seed in range(20):
            for smaller in simplifications(draw(seed)):
                self.assertLessEqual(set(re.findall(r"\b[sdw]\d+", str(smaller))), smaller.subtree("s0"))

    def test_dynamic_children_keep_equal_options(self):
        scenario = parse("supervisor s0 -\ndynamic d1 s0\nworker w2 d1 shutdown=2\nworker w3 d1 shutdown=2")
        self.assertFalse([one for one in simplifications(scenario) if len(one.nodes) == 4
                          and one.node("w2").settings != one.node("w3").settings])


class ScriptTests(unittest.TestCase):
    def test_without_erlang_the_script_exits_with_3(self):
        command = [sys.executable, ROOT / "Scripts/scenarios/otp", "--programs", "."]
        done = subprocess.run(command, env={"PATH": ""}, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 3)
        self.assertRegex(done.stdout, "^(missing|skipped): the comparison with OTP: ")
