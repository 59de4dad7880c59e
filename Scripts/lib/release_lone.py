"""Records and checks a server that runs alone, and the files that its operator keeps: exports and a backup.

The program is Tests/Releases/LoneServer.swift. All reads and changes go through `conclave inspect`.
"""

import contextlib
import json
import pathlib
import shutil
import subprocess
from collections.abc import Iterator
from typing import Any, TypedDict

from cluster import CheckFailed, check, eventually
from release_durable import PARTS
from release_library import link
from release_routes import fetch
from release_store import expect
from release_support import PATIENCE, new_folder, pack, unpack, write_json
from server import Server

FILE = "lone.json"
ARCHIVE = "lone.tar.xz"
# A server without the type exports the stored form.
TYPED_EXPORT, STORED_EXPORT = "typed.jsonl", "stored.jsonl"
KIND = "invoice"
# The name under which the release has restored the backup.
USED_NAME = "used"

# Exit codes of `conclave inspect`.
REFUSED, UNKNOWN_OUTCOME, UNAVAILABLE = 1, 4, 69


class Content(TypedDict):
    """What the release itself read from its data."""

    # By key.
    states: dict[str, Any]
    situations: dict[str, Any]
    # The arguments of changes, each with its request id.
    repairs: list[list[str]]


class Operator:
    """Runs the server and `conclave inspect` in one folder, so that the recorded arguments have no absolute paths."""

    def __init__(self, binary: str, programs: pathlib.Path, folder: pathlib.Path, work: pathlib.Path) -> None:
        self.binary = binary
        self.program = link(("LoneServer.swift",), "demo-shop", "ConclaveShopDemo", programs, work)
        self.folder = folder
        self.address: list[str] = []

    @contextlib.contextmanager
    def running(self, *arguments: str) -> Iterator[None]:
        """Ends the server with kill -9."""
        with Server([self.program, *arguments], self.folder / "log", is_interactive=True, folder=self.folder) as server:
            self.address = ["--port", server.read_line()]
            yield

    def run(self, *words: str, code: int = 0) -> subprocess.CompletedProcess[str]:
        """Repeats the command until the server leads and answers. So a change needs a request id."""

        def attempt() -> subprocess.CompletedProcess[str] | None:
            done = subprocess.run([self.binary, "inspect", "--json", *self.address, *words], cwd=self.folder,
                                  capture_output=True, text=True, timeout=PATIENCE, check=False)
            return None if done.returncode in (UNKNOWN_OUTCOME, UNAVAILABLE) else done

        name = f"'inspect {' '.join(words)}'"
        done: subprocess.CompletedProcess[str] = eventually(attempt, PATIENCE, f"{name} has an answer", pause=0.2)
        check(done.returncode == code, f"{name} has the exit code {done.returncode}, not {code}. {done.stderr}")
        return done

    def ask(self, *words: str) -> Any:
        return json.loads(self.run(*words).stdout)

    def await_repairs(self) -> None:
        """A new cluster refuses repairs until its first upkeep, which also begins the times of turns."""
        eventually(lambda: fetch(int(self.address[1]), f"/api/count?kind={KIND}&idle=1h")[0] == 200, PATIENCE,
                   "the cluster stores the times of turns", pause=0.1)

    def state(self, key: str, kind: str = KIND) -> Any:
        return json.loads(self.ask("show", kind, key).get("stateJSON") or "null")

    def states(self) -> dict[str, Any]:
        return {key: self.state(key) for key in self.ask("keys", KIND)["rows"]}

    def situations(self) -> dict[str, Any]:
        """The times, errors and timers of the keys that have all of them."""
        return {f"{part}:paid": situation(self.ask("show", KIND, f"{part}:paid")) for part in PARTS}


def situation(report: dict[str, Any]) -> dict[str, Any]:
    """Leaves out dates, because they move if this machine's clock is behind that of the recording."""
    check("lastTurn" in report and "at" in report.get("lastError", {}), f"a last turn or error is missing: {report}")
    error = report["lastError"]
    return {
        "last_error": error["text"],
        "seconds_from_turn_to_error": round(report["lastTurn"]["secondsAgo"] - error["at"]["secondsAgo"], 3),
        "timers": [row.get("timer") for row in report["inbox"]["rows"]],
    }


def note(key: str, text: str) -> list[str]:
    return ["send", KIND, key, json.dumps({"note": {"_0": text}})]


# Recording.


def write_part(operator: Operator, part: str) -> list[list[str]]:
    """Makes the same changes before a snapshot and after it, and returns their arguments."""
    repairs: list[list[str]] = []

    def change(*words: str) -> None:
        repairs.append([*words, "--request-id", f"{part}-{len(repairs)}"])
        operator.run(*repairs[-1])

    change("send", KIND, f"{part}:paid", '{"pay":{}}')
    operator.run("send", KIND, f"{part}:paid", '{"refuse":{}}', code=REFUSED)
    paid = operator.state(f"{part}:paid")
    (operator.folder / f"{part}.jsonl").write_text(json.dumps({"key": f"{part}:imported", "state": paid}) + "\n")
    change("import", KIND, f"{part}.jsonl")
    change(*note(f"{part}:replaced", "first"))
    revision = operator.ask("get", KIND, f"{part}:replaced")["revision"]
    change("replace", KIND, f"{part}:replaced", json.dumps({**paid, "notes": ["replaced"]}), "--revision", revision)
    # The check does not retry this one, because the request ids of a deleted key may expire.
    operator.run(*note(f"{part}:deleted", "first"), "--request-id", "expiring")
    change("delete", KIND, f"{part}:deleted")
    # If a retry of the deletion acts again, this note is lost.
    change(*note(f"{part}:deleted", "second"))
    return repairs


def record(release: pathlib.Path, binary: str, programs: pathlib.Path, work: pathlib.Path) -> None:
    operator = Operator(binary, programs, new_folder(work), work)
    with operator.running("data", KIND):
        operator.await_repairs()
        repairs = write_part(operator, "snapshot")
        # A backup begins with a snapshot.
        operator.run("backup", str(new_folder(work) / "unused"))
        repairs += write_part(operator, "tail")
        operator.run("export", KIND, TYPED_EXPORT)
        content = Content(states=operator.states(), situations=operator.situations(), repairs=repairs)
    # The backup comes from a copy, so that the directory keeps its log tail.
    with operator.running(str(shutil.copytree(operator.folder / "data", new_folder(work) / "data")), "none"):
        operator.run("export", KIND, STORED_EXPORT)
        operator.run("backup", "backup")
    operator.run("restore", "backup", "restored", "--name", USED_NAME)
    for name, is_stored in ((TYPED_EXPORT, False), (STORED_EXPORT, True)):
        check(('"stored":' in (operator.folder / name).read_text()) == is_stored, f"{name} has the other form")
    pack(operator.folder, release / ARCHIVE)
    write_json(release / FILE, content)


# Checking.


def verify_data(operator: Operator, content: Content, directory: str, *source: str) -> None:
    """Opens the data twice: as stored, and with a snapshot and a turn of this build."""
    with operator.running(directory, KIND, *source):
        expect("the state of", operator.states(), content["states"])
        expect("the situation of", operator.situations(), content["situations"])
        for words in content["repairs"]:
            # A repeated message gets its first answer instead. A second turn would show in the states or the journal.
            check(operator.ask(*words)["wasRepeated"] or words[0] == "send", f"a retry of {words} acts again")
        operator.run("backup", f"{directory}.backup")
        operator.run(*note("tail:paid", "new"), "--request-id", "new")
    with operator.running(directory, f"{KIND},journal", *source):
        states = content["states"]
        expect("the state of", operator.states(), {**states, "tail:paid": {**states["tail:paid"], "notes": ["new"]}})
        journal = {"lines": [f"{part}:paid traced" for part in PARTS]}
        eventually(lambda: operator.state("journal", "journal") == journal, PATIENCE,
                   "the sends arrive once, with their traces", pause=0.2)


def verify_export(operator: Operator, content: Content, name: str) -> None:
    with operator.running(f"{name}.data", KIND):
        operator.await_repairs()
        operator.run("import", KIND, name, "--request-id", "import")
        expect("the state of", operator.states(), content["states"])


@contextlib.contextmanager
def naming(member: str) -> Iterator[None]:
    try:
        yield
    except CheckFailed as failure:
        raise CheckFailed(f"{member} in {ARCHIVE}: {failure}") from None


def verify(release: pathlib.Path, binary: str, programs: pathlib.Path, work: pathlib.Path) -> list[str]:
    """Returns what it has checked."""
    operator = Operator(binary, programs, unpack(release / ARCHIVE, work), work)
    content = json.loads((release / FILE).read_text())
    with naming("backup.restored"):
        refusal = operator.run("restore", "backup", "again", "--name", USED_NAME, code=REFUSED).stderr
        check(f"'{USED_NAME}'" in refusal, f"a second restore under one name fails for another reason: {refusal}")
    with naming("data"):
        verify_data(operator, content, "data")
    with naming("restored"):
        verify_data(operator, content, "restored", USED_NAME, "missing")
    with naming("backup"):
        verify_data(operator, content, "empty", "unused", "backup")
    for name in (TYPED_EXPORT, STORED_EXPORT):
        with naming(name):
            verify_export(operator, content, name)
    return ["the lone server, its backup and its exports open"]
