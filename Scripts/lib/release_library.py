"""Records and checks the directories of a program that embeds RaftNode.

They differ from the command's: the cluster's id comes from its name, members have no addresses, and the library encodes
the state. The program is linked with the objects of a finished build.
"""

import functools
import json
import pathlib
import shlex
import subprocess

from cluster import ROOT, ToolMissing, check, require_tool
from release_support import PATIENCE, new_folder, pack, unpack, write_json

FILE = "library.json"

# Values of `snapshotAfterEntries`.
OFTEN = 8
NEVER = 1_000_000


@functools.cache
def link(names: tuple[str, ...], demo: str, target: str, programs: pathlib.Path, work: pathlib.Path) -> pathlib.Path:
    """Builds files of Tests/Releases with the libraries that the product `demo` uses besides its own `target`."""
    sources = [pathlib.Path(ROOT, "Tests", "Releases", name) for name in names]
    listing = programs / f"{demo}.product" / "Objects.LinkFileList"
    if not listing.exists():
        raise ToolMissing(f"{listing}; run 'swift build'")
    objects = [pathlib.Path(path) for path in shlex.split(listing.read_text())]
    objects = [path for path in objects if path.parent.name not in (f"{target}.build", "ConclaveDemoSupport.build")]
    program = new_folder(work) / sources[0].stem
    command = [require_tool("swiftc"), "-parse-as-library", "-swift-version", "6", "-I", str(programs / "Modules")]
    for folder in sorted({path.parent for path in objects if path.name.endswith(".c.o")}):
        command += ["-Xcc", f"-fmodule-map-file={folder / 'module.modulemap'}"]
    command += [*map(str, sources + objects), "-o", str(program)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    check(done.returncode == 0, f"{names[0]} does not compile:\n{done.stderr}")
    return program


def build(programs: pathlib.Path, work: pathlib.Path) -> pathlib.Path:
    return link(("EmbeddedNodes.swift",), "demo-replicated-agent", "ConclaveReplicatedAgentDemo", programs, work)


def append(program: pathlib.Path, data: pathlib.Path, snapshot_after: int, words: list[str], before: list[str]) -> None:
    """Starts the nodes, appends words, and checks that each node has all words."""
    command = [str(program), data.name, str(data), str(snapshot_after), *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=3 * PATIENCE, check=False)
    check(done.returncode == 0, f"library.tar.xz: the {data.name} nodes fail: {done.stderr[:1000]}")
    expected = [" ".join(before + words)] * 3
    check(done.stdout.splitlines() == expected, f"library.tar.xz: the {data.name} nodes have\n{done.stdout}")


def record(release: pathlib.Path, programs: pathlib.Path, work: pathlib.Path) -> None:
    program = build(programs, work)
    folder = new_folder(work)
    first, second = [f"snapshot-{number}" for number in range(20)], [f"tail-{number}" for number in range(5)]
    machines = subprocess.run([program], capture_output=True, text=True, check=True).stdout.split()
    for machine in machines:
        append(program, folder / machine, OFTEN, first, [])
        append(program, folder / machine, NEVER, second, first)
        for node in (folder / machine).iterdir():
            check(any("snap" in path.name for path in node.iterdir()), f"{node} has no snapshot")
    pack(folder, release / "library.tar.xz")
    write_json(release / FILE, dict.fromkeys(machines, " ".join(first + second)))


def verify(release: pathlib.Path, programs: pathlib.Path, work: pathlib.Path) -> list[str]:
    """Returns what it has checked."""
    program = build(programs, work)
    folder = unpack(release / "library.tar.xz", work)
    for machine, text in json.loads((release / FILE).read_text()).items():
        append(program, folder / machine, NEVER, ["new"], text.split())
        append(program, folder / machine, NEVER, [], [*text.split(), "new"])
    return ["the embedded nodes open"]
