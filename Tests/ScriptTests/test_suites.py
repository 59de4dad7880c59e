"""Scripts/rules/suites finds the tests that would start without waiting for their turn."""

import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "Scripts" / "rules" / "suites"
BODY = " {\n    struct Helper {}\n    @Test func a() {}\n}\n"
ADMITTED = "@Suite(.admitted(.alone)) struct A" + BODY


class SuiteTests(unittest.TestCase):
    def findings(self, source: str, sibling: str = "", other_module: str = "") -> str:
        files = {"OneTests/A.swift": source, "OneTests/Sub/B.swift": sibling, "TwoTests/A.swift": other_module}
        with tempfile.TemporaryDirectory() as root:
            for name, text in files.items():
                file = Path(root, "Tests/Area", name)
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_text(text)
            run = subprocess.run([SCRIPT, "--root", root], capture_output=True, text=True, check=False)
        self.assertEqual(run.returncode, 1 if run.stdout else 0, run.stderr)
        return run.stdout

    def test_each_form_of_the_trait_passes(self) -> None:
        self.assertEqual(self.findings(ADMITTED), "")
        self.assertEqual(self.findings('@Suite(\n    "struct B",\n    .admitted(.alone)\n)\nfinal class A' + BODY), "")

    def test_a_suite_without_the_trait_is_found(self) -> None:
        for start in ["", "@Suite ", '@Suite(".admitted(.alone)") ', "// @Suite(.admitted(.alone))\n"]:
            with self.subTest(start):
                self.assertIn("B does not wait", self.findings(f"{ADMITTED}{start}struct B{BODY}"))

    def test_a_condition_is_no_outer_suite(self) -> None:
        source = ADMITTED + "#if os(Linux)\n    struct B {\n        @Test func b() {}\n    }\n#endif\n"
        self.assertIn("A.swift:7: B does not wait", self.findings(source))

    def test_a_test_outside_of_suites_is_found(self) -> None:
        self.assertIn("in no suite", self.findings(ADMITTED + "@Test func b() {}\n"))

    def test_an_extension_has_the_trait_only_in_the_same_module(self) -> None:
        self.assertEqual(self.findings("extension A.Inner" + BODY, sibling=ADMITTED), "")
        self.assertIn("A does not wait", self.findings("extension A" + BODY, other_module=ADMITTED))

    def test_an_inner_suite_must_not_have_the_trait(self) -> None:
        source = "extension A {\n    @Suite(.admitted(.alone)) struct B {}\n}\n"
        self.assertIn("B is an inner suite", self.findings(source, sibling=ADMITTED))

    def test_an_allowance_must_name_its_error(self) -> None:
        for call in ("allowFailures()", 'allowFailures { path, _ in path == "/a" }'):
            self.assertIn("A.swift:5: each error is allowed", self.findings(ADMITTED + call))
        self.assertEqual(self.findings(ADMITTED + "allowFailures { _, error in error is Bug }"), "")

    def test_a_condition_without_a_reason_is_found(self) -> None:
        source = ADMITTED.replace("@Test", '@Test("a", .enabled(if: works("b")%s))')
        self.assertIn("A.swift:3: the condition has no reason", self.findings(source % ""))
        self.assertEqual(self.findings(source % ', "this machine cannot"'), "")

    def test_code_in_a_string_does_not_count(self) -> None:
        self.assertEqual(self.findings('let text = """\n    @Test func b() {}\n    """\n'), "")
