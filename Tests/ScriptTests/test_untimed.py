"""What --untimed changes in the scripts."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Scripts" / "lib"))
import cluster


def observe(*words):
    seen = []
    options = cluster.arguments("", time_bound=100).parse_args(["--binary", sys.executable, *words])
    replies = ["NOLEADER No raft leader", "ERR syntax error", b"TIMEOUT"]
    cluster.run(lambda _: seen.extend([cluster.patience(5), *map(cluster.is_transient, replies)]), options)
    return seen


class UntimedTests(unittest.TestCase):
    def test_limits_hold_by_default(self):
        self.assertEqual(observe(), [5, False, False, False])

    def test_untimed_waits_only_stop_a_hang(self):
        self.assertEqual(observe("--untimed"), [cluster.HANG_SECONDS, True, False, False])
