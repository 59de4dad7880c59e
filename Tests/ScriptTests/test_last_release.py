"""Scripts/rules/last-release refuses what breaks a program of the last release, unless an upgrade step explains it."""

import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "Scripts" / "lib"))
from release_builds import COMMITS, LAST_RELEASE
from upgrade_steps import lost_names, unexplained_hunks

API = """Pool: struct Pool
Pool: init(size: Int, limit: Int = 1)
Pool: init(size: Int, timeout seconds: Int)
Pool: func drain(timeout: Int)
Pool: func unshown()
Pool: is Sendable
Queue: struct Queue
Queue: func drain(timeout: Int)
Queue: var limit: Int { get }
Ticket: struct Ticket
Ticket: func cancel()
"""
MANIFEST = """// swift-tools-version: 6.2
import PackageDescription
let package = Package(name: "tiny", targets: [
    .target(name: "Tiny"),
    .target(name: "Support", dependencies: ["Tiny"], path: "Demos/Support"),
    .executableTarget(name: "Demo", dependencies: ["Support"], path: "Demos/Demo"),
])
"""
README_MANIFEST = '// swift-tools-version: 6.2\n.executableTarget(name: "App", package: "tiny")\n'
FILES = {
    "Package.swift": MANIFEST,
    "README.md": f"```swift\n{README_MANIFEST}```\n\n```swift\nimport Tiny\ngreet()\n```\n",
    "CHANGELOG.md": "",
    "Sources/Tiny/Tiny.swift": "public func greet() {}\npublic func work() {}\n",
    "Sources/Manual/Pools.md": "A `Queue` is unshown.\n\n```swift\nlet pool = Pool(size: 2, limit: 3)  // unshown\n"
                               "pool.drain(timeout: 1)\nticket.cancel()\n```\n",
    "Demos/Support/Support.swift": "import Tiny\npublic func run() { work() }\n",
    "Demos/Demo/main.swift": "import Support\nrun()\n",
    "Tests/API/Tiny.txt": API,
    "Tests/API/products.txt": "library Tiny: Tiny\n",
}
PATCH = """--- a/Demos/Support/Support.swift
+++ b/Demos/Support/Support.swift
@@ -1,2 +1,2 @@
 import Tiny
-public func run() { work() }
+public func run() { labour() }
"""


def changelog(step: str) -> str:
    return f"## Unreleased\n\n### Before you upgrade from 1.0.0\n\n{step}\n"


class TinyReleaseTests(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.root)
        self.write(FILES)
        git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.invalid"]
        for words in ("init", "add .", "commit --no-gpg-sign --message Release"):
            subprocess.run([*git, *words.split()], cwd=self.root, capture_output=True, check=True)

    def write(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    def check(self, part: str, code: int, commit: str = "HEAD") -> str:
        command = [ROOT / "Scripts/rules/last-release", "--package", self.root, "--build", self.root,
                   "--commit", commit, "--only", part]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def check_names(self, api: str, text: str, code: int) -> str:
        self.assertNotEqual(api, API)
        self.write({"Tests/API/Tiny.txt": api, "CHANGELOG.md": text})
        return self.check("names", code)

    def test_a_shown_name_may_go_only_with_its_step(self) -> None:
        # Another declaration keeps the word of each member and label.
        for name, api, step in (
            ("Queue", API[:API.index("Queue")] + API[API.index("Ticket"):], "`Queue` is gone."),
            ("Ticket", API[:API.index("Ticket")], "| `Ticket` | do without |"),
            ("Pool.drain", API.replace("Pool: func drain(timeout: Int)\n", ""), "- Remove\n  `Pool.drain(timeout:)`."),
            ("Pool.drain.timeout", API.replace("drain(timeout", "drain(within", 1), "`drain` has no `timeout:`."),
            ("Pool.limit", API.replace(", limit: Int = 1", ""), "`Pool`:\n\n```swift\nf()\n\nPool(limit: 1)\n```"),
        ):
            with self.subTest(name):
                self.assertIn(f"{name} is gone", self.check_names(api, changelog("`Other` is gone."), 1))
                self.check_names(api, changelog(step), 0)

    def test_a_member_may_move_to_a_protocol_of_its_type(self) -> None:
        moved = API.replace("Ticket: func cancel()", "Token: protocol Token\nToken: func cancel()")
        self.check_names(moved + "Ticket: is Token\n", "", 0)
        for other in ("Queue: is Token\n", "Ticket: is Token [if Value: Token]\n"):
            self.assertIn("Ticket.cancel is gone", self.check_names(moved + other, "", 1))

    def test_one_overload_must_take_all_labels_of_a_call(self) -> None:
        api = API.replace("init(size: Int, limit", "init(limit")
        self.assertIn("Pool.size is gone", self.check_names(api, "", 1))

    def test_additions_merged_overloads_and_unshown_names_need_no_step(self) -> None:
        merged = API.replace("Pool: init(size: Int, limit: Int = 1)\n", "").replace("seconds:", "s: Int, limit:")
        for api in (API + "Pool: func fill()\n", merged, API.replace("Pool: func unshown()\n", "")):
            self.check_names(api, "", 0)

    def test_only_one_step_of_the_next_release_counts(self) -> None:
        api, step = API.replace("Pool: func drain(timeout: Int)\n", ""), "`Pool.drain` is gone."
        for text in (changelog("- `Pool` is faster.\n- `Queue.drain` is gone."), changelog("Pool.drain is gone."),
                     changelog(f"None.\n\n### Changed\n\n{step}"),
                     changelog(f"None.\n\n## 1.0.0\n\n### Before you upgrade\n\n{step}")):
            with self.subTest(text):
                self.check_names(api, text, 1)

    def test_a_product_is_a_name(self) -> None:
        self.write({"Tests/API/products.txt": ""})
        self.assertIn("Tiny.Tiny is gone", self.check("names", 1))

    def test_a_checkout_without_the_release_does_not_pass(self) -> None:
        self.assertIn("missing: ", self.check("names", 3, commit="0123abcd"))

    @unittest.skipUnless(shutil.which("swiftc"), "swiftc is not installed")
    def test_a_program_may_break_only_with_a_step_and_its_patch(self) -> None:
        def build(source: str) -> None:
            self.write({"Modules/Tiny.swift": source})
            command = ["swiftc", "-emit-module", "-package-name", "tiny", "-module-name", "Tiny", "Tiny.swift"]
            subprocess.run(command, cwd=self.root / "Modules", capture_output=True, check=True)

        build("package func work() {}")
        output = self.check("programs", 1)
        self.assertIn("README.md:6 does not compile", output)
        self.assertIn("Demos/Support does not compile", output)
        build("public func greet() {}\npublic func labour() {}")
        self.write({"Tests/Releases/upgrade-steps.patch": PATCH})
        self.assertIn("no upgrade step has: work", self.check("programs", 1))
        self.write({"CHANGELOG.md": changelog("Replace `work` with `labour`.")})
        self.check("programs", 0)

    def test_a_hunk_that_only_adds_needs_a_step_too(self) -> None:
        patch = PATCH.replace("labour()", "try work()")
        self.assertEqual(len(list(unexplained_hunks(patch, [{"work"}]))), 1)
        self.assertEqual(list(unexplained_hunks(patch, [{"try", "work"}])), [])


class RealManualTests(unittest.TestCase):
    def test_a_deleted_member_or_label_of_this_manual_is_lost(self) -> None:
        for module, old, new, name in (
            ("Conclave", "ActorRef: func stop", "ActorRef: func halt", ("ActorRef", "stop")),
            ("Conclave", ", workers: Int", ", threads: Int", ("ActorSystem", "workers")),
        ):
            with self.subTest(name), tempfile.TemporaryDirectory() as folder:
                shutil.copytree(ROOT / "Tests/API", Path(folder, "Tests/API"))
                self.assertEqual(list(lost_names(ROOT, Path(folder))), [])
                file = Path(folder, f"Tests/API/{module}.txt")
                file.write_text(file.read_text().replace(old, new))
                self.assertIn(name, lost_names(ROOT, Path(folder)))

    def test_only_the_last_release_lists_its_commands(self) -> None:
        self.assertEqual(LAST_RELEASE, max(COMMITS, key=lambda name: [int(number) for number in name.split(".")]))
        for name in ("calls.txt", "routes.txt", "inspector.txt"):
            self.assertEqual([file.parent.name for file in ROOT.glob(f"Tests/Releases/*/{name}")], [LAST_RELEASE])
