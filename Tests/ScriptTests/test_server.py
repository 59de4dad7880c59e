"""The class that starts the servers of the scripts."""

import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Scripts" / "lib"))
from cluster import CheckFailed, eventually, free_base_port
from server import Server


class ServerTests(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.log = Path(folder.name, "server-1.log")

    def test_clusters_that_do_not_run_yet_get_different_ports(self):
        bases = [free_base_port(9) for _ in range(100)]
        ports = [base + shift + offset for base in bases for shift in (0, 100) for offset in range(9)]
        self.assertEqual(len(set(ports)), len(ports))

    def test_a_failed_check_leaves_no_process(self):
        with self.assertRaises(CheckFailed), Server(["sleep", "1000"]) as server:
            raise CheckFailed()
        self.assertEqual(server.process.returncode, -9)

    def test_an_interactive_server_answers_and_stops_at_the_end_of_its_input(self):
        with Server(["cat"], is_interactive=True) as server:
            server.tell("hello")
            self.assertEqual(server.read_line(), "hello")
            server.stop()

    def test_an_early_end_is_reported_with_the_log_of_all_starts(self):
        self.log.write_text("earlier\n")
        with Server(["sh", "-c", "echo why >&2; exit 7"], self.log, is_interactive=True) as server:
            for action in (server.read_line, server.check_alive, server.stop):
                self.assertRaisesRegex(CheckFailed, "server-1 ended with code 7: earlier\nwhy", action)

    def test_stop_needs_the_exit_code_0(self):
        def stop(code):
            script = f"trap 'exit {code}' TERM; echo ready {code}; while :; do sleep 0.05; done"
            with Server(["sh", "-c", script], self.log) as server:
                eventually(lambda: f"ready {code}" in server.output(), 120, "the server is ready")
                server.stop()

        stop(0)
        self.assertRaisesRegex(CheckFailed, "ended with code 3", stop, 3)
