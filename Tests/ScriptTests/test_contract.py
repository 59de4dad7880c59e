"""Scripts/contract finds each kind of gap between the promises and their tests."""

import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "Scripts" / "contract"
ARTICLE = "Sources/Actors/Conclave/Conclave.docc/Contract.md"
MAP = "Tests/Contract.md"
TESTS = "Tests/AskTests.swift"
CLEAN = {
    ARTICLE: "# The contract\n\n### Ask\n\nAn *ask* has a reply.\n\n**ask-1** An ask ends:\n\n- in time\n",
    MAP: "| promise | test |\n|---|---|\n| ask-1 | [an ask ends](AskTests.swift) |\n",
    TESTS: '@Test(\n    "an ask ends", arguments: [1]\n)\n// @Test("a removed test")\n',
}


def check(additions):
    with tempfile.TemporaryDirectory() as root:
        for name, text in CLEAN.items():
            file = Path(root, name)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text + additions.get(name, ""))
        result = subprocess.run([SCRIPT, "--root", root], capture_output=True, text=True, check=False)
    return result.returncode, result.stderr


class ContractTests(unittest.TestCase):
    def test_a_complete_map_passes(self):
        self.assertEqual(check({}), (0, ""))

    def test_each_gap_is_named(self):
        for name, text, message in [
            (ARTICLE, "\n**ask-2** A reply works once.", "ask-2 has no test"),
            (ARTICLE, "\n**ask-1** A reply works once.", "2 promises are called ask-1"),
            (ARTICLE, "\n### Replies\n\nA reply works once.", "does not begin with an identifier"),
            (MAP, "| ask-1 | [an ask end](AskTests.swift) |", 'has no test "an ask end"'),
            (MAP, "| ask-1 | [a removed test](AskTests.swift) |", 'has no test "a removed test"'),
            (MAP, "| ask-1 | [an ask ends](Other.swift) |", "Other.swift has no test"),
            (MAP, "| ask-2 | [an ask ends](AskTests.swift) |", "ask-2 is not a promise"),
            (MAP, "\n- A link flaps: ask-3.", "ask-3 is not a promise"),
            (MAP, "| ask-1 | an ask ends |", "write the row as"),
        ]:
            with self.subTest(message):
                code, output = check({name: text})
                self.assertEqual(code, 1)
                self.assertIn(message, output)
