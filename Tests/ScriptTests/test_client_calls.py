"""The verdicts of Scripts/scenarios/real-clients."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Scripts" / "lib"))
from client_calls import SHAPES, Call, Fault, gaps, violation
from cluster import Client

SINGLE, PIPELINE, LONG_PIPELINE, TRANSACTION = SHAPES
FAULT = Fault("a stop", server=1, began=10, ended=20)


def call(shape, marks, began=0, library="a", server=1):
    return Call(library, shape, server, "key", began, began + 1, marks.ljust(len(shape.words), marks[-1]), "")


def whole_run():
    return [call(shape, mark, began) for shape in SHAPES for mark, began in (("+", 0), ("-", 15))]


class ViolationTests(unittest.TestCase):
    def test_a_success_must_be_applied_exactly_once(self):
        self.assertIsNone(violation(call(SINGLE, "+"), "0 "))
        self.assertEqual(violation(call(SINGLE, "+"), ""), "is lost")
        self.assertEqual(violation(call(SINGLE, "+"), "0 0 "), "is applied twice")

    def test_a_failure_may_be_applied_once(self):
        self.assertIsNone(violation(call(SINGLE, "-"), ""))
        self.assertIsNone(violation(call(SINGLE, "-"), "0 "))
        self.assertEqual(violation(call(SINGLE, "-"), "0 0 "), "is applied twice")

    def test_each_command_of_a_pipeline_counts_by_itself(self):
        self.assertIsNone(violation(call(PIPELINE, "--+++"), "2 3 4 "))
        self.assertEqual(violation(call(PIPELINE, "--+++"), "0 3 4 "), "is lost")
        self.assertEqual(violation(call(PIPELINE, "--+++"), "4 2 3 4 "), "is applied twice")

    def test_a_transaction_is_applied_whole_or_not_at_all(self):
        self.assertEqual(violation(call(TRANSACTION, "-"), "0 1 "), "is applied in part")

    def test_a_foreign_value_is_reported(self):
        self.assertEqual(violation(call(SINGLE, "+"), "0 7 "), "has a value that it did not write")

    def test_the_long_pipeline_is_long_and_its_reads_write_nothing(self):
        writes = [word for word in LONG_PIPELINE.words if word != "read"]
        self.assertGreater(sum(len(Client.encode("APPEND", "key", word)) for word in writes), 6000)
        self.assertIsNone(violation(call(LONG_PIPELINE, "+"), " ".join(writes)))


class GapTests(unittest.TestCase):
    def test_a_whole_run_has_no_gaps(self):
        self.assertEqual(gaps(["a"], whole_run(), [FAULT]), [])

    def test_a_run_needs_a_fault(self):
        self.assertEqual(gaps(["a"], whole_run(), []), ["there was no fault"])

    def test_each_library_must_work(self):
        self.assertIn("b's pipeline has never succeeded", gaps(["a", "b"], whole_run(), [FAULT]))

    def test_each_shape_must_fail_once(self):
        calls = [call(shape, "+", began=15) for shape in SHAPES]
        self.assertIn("a's transaction has never failed", gaps(["a"], calls, [FAULT]))

    def test_a_call_at_another_time_or_server_does_not_meet_a_fault(self):
        for fault in (FAULT._replace(server=2), FAULT._replace(began=17), FAULT._replace(began=2, ended=14)):
            self.assertIn("a's single command has not met a stop", gaps(["a"], whole_run(), [fault]))
