"""Scripts/rules/imports finds each kind of broken rule."""

import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "Scripts" / "rules" / "imports"
MAP = """
```
+--------------+
|   Cluster    |
+--------------+
| Raft | Store |  two areas
+--------------+
|    Actors    |  the library
+--------------+
```

- [Demos](Demos/README.md) may import `Net`, and all that it may import.
"""
HEADING = "| folder | what is there | may import | start reading at |\n|---|---|---|---|\n"
ACTORS = HEADING + "| `Conclave` | actors | `libc` | |\n| `Net` | sockets | `Conclave` | |\n"
RAFT = HEADING + "| `Core` | values | | |\n"
MANIFEST = """
.target(name: "Conclave", path: "Sources/Actors/Conclave"),
.target(name: "ConclaveNet", dependencies: ["Conclave"], path: "Sources/Actors/Net"),
.target(name: "ConclaveCore", path: "Sources/Raft/Core"),
.executableTarget(
    name: "ConclaveEcho",
    path: "Demos/Echo"
),
.target(name: "Helper", path: "Tests/Helper"),
"""
CLUSTER = "Sources/Cluster/ConclaveCluster/"
CLEAN = {
    "Package.swift": MANIFEST,
    "CONTRIBUTING.md": MAP,
    "Sources/Actors/README.md": ACTORS,
    "Sources/Raft/README.md": RAFT,
    "Sources/Store/README.md": HEADING + "| `Keys` | the store | `Net` | |\n",
    "Sources/Store/Keys/Keys.swift": "import Conclave",
    "Sources/Actors/Conclave/Support/Ring.swift": 'struct Ring {}  // Agent\nlet text = "Agent"',
    "Sources/Actors/Conclave/Runtime/Cell/Cell.swift": "internal import Glibc\nclass Cell { var ring: Ring }",
    "Sources/Actors/Conclave/Patterns/Agent.swift": "public struct Agent { let cell: Cell }",
    "Sources/Cluster/README.md": HEADING + "| `ConclaveCluster` | servers | `Net` | |\n",
    CLUSTER + "ActorCluster.swift": "class ActorCluster {}\nclass ClusterParts { let plan: Plan }",
    CLUSTER + "Repair/Export/Plan.swift": "struct Plan { let report: Report }",
    CLUSTER + "Inspection/Report.swift": "struct Report { let gate: Gate }",
    CLUSTER + "Durable/Owner/Gate.swift": "struct Gate { let turn: Turn }",
    CLUSTER + "Durable/Turn.swift": "struct Turn {\n    enum Plan {}\n    let cluster: ActorCluster\n}",
    "Sources/Internals/README.md": "# Internals",
    "Sources/Manual/Actors/Supervision.md": "# Supervision",
    "Sources/Actors/Net/Socket.swift": "import Conclave",
    "Sources/Raft/Core/Core.swift": "// import Net",
    "Demos/Echo/Echo.swift": "import Conclave\nimport ConclaveNet\nimport Darwin",
}


def check(changes):
    with tempfile.TemporaryDirectory() as root:
        for name, text in (CLEAN | changes).items():
            file = Path(root, name)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
        result = subprocess.run([SCRIPT, "--root", root], capture_output=True, text=True, check=False)
    return result.returncode, result.stderr


class ImportTests(unittest.TestCase):
    def test_a_tree_that_follows_the_map_passes(self):
        self.assertEqual(check({}), (0, ""))

    def test_each_broken_rule_is_named(self):
        for name, text, message in [
            ("Sources/Raft/Core/Core.swift", "#if os(Linux)\n    internal import Glibc", "Core may not import Glibc"),
            ("Sources/Actors/Conclave/A.swift", "@_exported public import struct Net.Socket",
             "Conclave may not import Net"),
            ("Sources/Actors/Net/Socket.swift", "import Glibc", "'import Glibc' belongs in ConclaveSystem"),
            ("Sources/Actors/Net/Socket.swift", "#if !os(Linux)", "'os(Linux)' belongs in"),
            ("Sources/Actors/Net/Socket.swift", "#if canImport(Darwin)", "'canImport(Darwin)' belongs in"),
            ("Sources/Actors/Net/Socket.swift", "let code = errno", "'errno' belongs in"),
            ("Demos/Echo/Echo.swift", "import ConclaveCore", "Demos may not import ConclaveCore"),
            ("Package.swift", MANIFEST.replace("ConclaveEcho", "Echo"), "the target Echo must begin"),
            ("Package.swift", MANIFEST + '.target(name: "Bank"),', "the target Bank must begin"),
            ("Sources/Actors/New/New.swift", "", "New is in the map or is a folder, but not both"),
            ("Sources/Actors/Conclave/Support/Lock.swift", "struct Lock { let cell: Cell }", "uses Cell"),
            ("Sources/Actors/Conclave/Runtime/Worker.swift", 'let text = "\\(Agent.self)"', "uses Agent"),
            ("Sources/Actors/Conclave/Other/Other.swift", "", "Other is not a floor"),
            (CLUSTER + "Durable/Owner/A.swift", "let report: Report", "uses Report of Inspection"),
            (CLUSTER + "Durable/Reading/Indexes/A.swift", "let plan: Plan", "uses Plan of Repair"),
            (CLUSTER + "Durable/A.swift", "let gate: Gate", "uses Gate of Durable/Owner"),
            (CLUSTER + "Repair/A.swift", "let parts: ClusterParts", "uses ClusterParts"),
            (CLUSTER + "Server/A.swift", "let cluster: ActorCluster", "uses ActorCluster"),
            (CLUSTER + "Other/A.swift", "", "ConclaveCluster/Other is not a floor"),
            ("Sources/Actors/README.md", ACTORS.replace("`libc`", "`libc`, `Net`"), "lets Net import itself"),
            ("Sources/Actors/README.md", ACTORS.replace("`libc`", "`libc`, `Core`"), "Raft is not below Actors"),
            ("Sources/Raft/README.md", RAFT.replace("values |", "values | `Keys`"), "Store is not below Raft"),
            ("Sources/Raft/README.md", RAFT + "| `Net` | sockets | | |", "Sources/Raft/Net is in the map or is"),
            ("Sources/Other/README.md", "", "Other is in the picture or is an area, but not both"),
        ]:
            with self.subTest(message):
                code, output = check({name: text})
                self.assertEqual(code, 1)
                self.assertIn(message, output)
