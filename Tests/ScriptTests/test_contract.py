"""Scripts/contract finds each kind of gap between the promises and their tests."""

import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "Scripts" / "contract"
ARTICLE = "Sources/Manual/Reference/Contract.md"
PAGE = "Sources/Internals/Asks.md"
TESTS = "Tests/Actors/AskTests.swift"
CLEAN = {
    ARTICLE: "# The contract\n\n### Ask\n\nAn *ask* has a reply.\n\n**ask-1** An ask ends:\n\n- in time\n",
    PAGE: "A link flaps: ask-1. Text is utf-8.\n",
    TESTS: '// Asks\n@Test(\n    "an ask ends",\n    .proves("ask-1"),\n    arguments: [1]\n)\n',
}
SECOND_PROMISE = "\n**ask-2** A reply works once."


def check(additions: dict[str, str], *arguments: str) -> subprocess.CompletedProcess[str]:
    with tempfile.TemporaryDirectory() as root:
        for name, text in CLEAN.items():
            file = Path(root, name)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text + additions.get(name, ""))
        return subprocess.run([SCRIPT, "--root", root, *arguments], capture_output=True, text=True, check=False)


class ContractTests(unittest.TestCase):
    def test_promises_with_tests_pass(self) -> None:
        result = check({})
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_each_gap_is_named(self) -> None:
        for additions, message in [
            ({ARTICLE: SECOND_PROMISE}, "ask-2 has no test"),
            ({ARTICLE: SECOND_PROMISE, TESTS: '// @Test("removed", .proves("ask-2"))'}, "ask-2 has no test"),
            ({ARTICLE: SECOND_PROMISE, TESTS: '/*\n@Test("removed", .proves("ask-2"))\n*/'}, "ask-2 has no test"),
            ({ARTICLE: "\n**ask-1** A reply works once."}, "2 promises are called ask-1"),
            ({ARTICLE: "\n### Replies\n\nA reply works once."}, "does not begin with an identifier"),
            ({TESTS: '@Test("a reply", .proves("ask-1", "ask-2"))'}, f"{TESTS}:7: ask-2 is not a promise"),
            ({TESTS: '@Test("a reply", .proves("ask1"))'}, "ask1 is not a promise"),
            ({TESTS: '@Test(.proves("ask-1"))'}, f"{TESTS}:7: write the trait as"),
            ({TESTS: '@Test("a reply", .proves(name))'}, "write the trait as"),
            ({TESTS: '@Test("a reply", .proves())'}, "write the trait as"),
            ({PAGE: "- A split heals: ask-3."}, f"{PAGE}: ask-3 is not a promise"),
        ]:
            with self.subTest(additions):
                result = check(additions)
                self.assertEqual(result.returncode, 1)
                self.assertIn(message, result.stderr)

    def test_the_tests_of_a_promise_are_listed(self) -> None:
        tests = '@Test("both", .proves("ask-2", "ask-1"))\n@Test("the other", .proves("ask-2"))'
        result = check({ARTICLE: SECOND_PROMISE, TESTS: tests}, "ask-1")
        self.assertEqual(result.returncode, 0)
        self.assertEqual(result.stdout, f"ask-1  {TESTS}:2  an ask ends\nask-1  {TESTS}:7  both\n")

    def test_an_unknown_promise_is_not_listed(self) -> None:
        result = check({}, "ask-2")
        self.assertEqual(result.returncode, 2)
        self.assertIn("ask-2 is not a promise", result.stderr)
