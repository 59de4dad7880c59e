"""Scripts/contract finds each kind of gap between the promises and their tests."""

import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "Scripts" / "contract"
INDEX = "Sources/Manual/Reference/Contract.md"
ARTICLE = "Sources/Manual/Reference/AskRules.md"
OTHER = "Sources/Manual/Reference/MailRules.md"
GUIDE = "Sources/Manual/Actors/Asks.md"
PAGE = "Sources/Internals/Asks.md"
TESTS = "Tests/Actors/AskTests.swift"
CLEAN = {
    INDEX: "# The contract\n\nClocks may drift.\n\n### Pages\n\n| ask | Asks |\n",
    OTHER: "# Mail\n\n## Overview\n\nMail arrives.\n",
    GUIDE: "# Asks\n",
    ARTICLE: "# Asks\n\n## Promises\n\n### Ask\n\nAn *ask* has a reply.\n\n**ask-1** An ask ends:\n\n- in time\n",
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

    def test_promises_of_all_pages_count_and_prose_may_follow_them(self) -> None:
        result = check({OTHER: f"\n## Promises\n\n### Replies\n{SECOND_PROMISE}\n\n## Limits\n\nAsks time out.\n",
                        TESTS: '@Test("a reply", .proves("ask-2"))'})
        self.assertEqual((result.returncode, result.stdout), (0, "2 promises, each with a test\n"))

    def test_each_gap_is_named(self) -> None:
        for additions, message in [
            ({ARTICLE: SECOND_PROMISE}, "ask-2 has no test"),
            ({ARTICLE: SECOND_PROMISE, TESTS: '// @Test("removed", .proves("ask-2"))'}, "ask-2 has no test"),
            ({ARTICLE: SECOND_PROMISE, TESTS: '/*\n@Test("removed", .proves("ask-2"))\n*/'}, "ask-2 has no test"),
            ({ARTICLE: "\n**ask-1** A reply works once."}, "2 promises are called ask-1"),
            ({ARTICLE: "\n### Replies\n\nA reply works once."}, "does not begin with an identifier"),
            ({OTHER: f"\n## Promises\n{SECOND_PROMISE}"}, "ask-2 has no test"),
            ({OTHER: "\n## Promises\n\n**ask-1** Again."}, f"{ARTICLE} and {OTHER}: 2 promises are called ask-1"),
            ({OTHER: "\n## Promises\n\nAn *ask* has none."}, "2 promises are called *ask*"),
            ({OTHER: "\n## Promises\n\nMostly.\n\n### Mail\n"}, '"Mostly." does not begin with an identifier'),
            ({OTHER: "\n## Promises\n\n- in order"}, "does not begin with an identifier"),
            ({ARTICLE: "\n### Replies\n\n- once"}, "does not begin with an identifier"),
            ({ARTICLE: "\n### Replies\nA reply works once."}, "does not begin with an identifier"),
            ({ARTICLE: "**ask-2** A reply works once."}, "ask-2 does not begin a paragraph"),
            ({ARTICLE: f"\n## Limits\n{SECOND_PROMISE}"}, f"{ARTICLE}: ask-2 is not under"),
            ({OTHER: SECOND_PROMISE}, f"{OTHER}: ask-2 is not under"),
            ({GUIDE: f"\n## Promises\n{SECOND_PROMISE}"}, f"{GUIDE}: ask-2 is not under"),
            ({INDEX: "\nNo promise holds in a restart."}, "follows the overview"),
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
