"""Records and checks followed kinds, the positions of their readers, and durable agents.

The server is that of release_lone. It gets a directory of its own, because following a kind raises the data format.
"""

import json
import pathlib
import shutil
import time
from collections.abc import Iterable
from typing import Any, TypedDict

from cluster import check, eventually
from release_durable import PARTS
from release_lone import KIND, REFUSED, Operator, note
from release_store import expect
from release_support import PATIENCE, new_folder, pack, unpack, write_json

FILE = "feeds.json"
ARCHIVE = "feeds.tar.xz"
AGENT = "shelf"
HOSTED = f"{KIND},{AGENT}"
# By the name of a position's file: its kind. The feed of the agents begins in the log tail.
POSITIONS = {"snapshot.position": KIND, "tail.position": KIND, "agents.position": AGENT}
GIFTS = ["first", "second"]
# A cluster drops the record of a deletion after 40 days, and then refuses the positions before it.
DELETION_SECONDS = 39 * 86_400


class Content(TypedDict):
    """What the release itself read from its data."""

    # By position, then by key: a state, or "deleted".
    changes: dict[str, dict[str, Any]]
    # By key.
    states: dict[str, Any]
    # By request id.
    answers: dict[str, str]
    # In seconds since 1970.
    recorded_at: int


def export(operator: Operator, position: str, work: pathlib.Path, code: int = 0) -> pathlib.Path:
    """Continues from a copy of the position, because an export advances it."""
    file = new_folder(work) / "changes.jsonl"
    copy = shutil.copy(operator.folder / position, file.parent)
    operator.run("export", POSITIONS[position], str(file), "--position", str(copy), code=code)
    return file


def changes(operator: Operator, positions: Iterable[str], work: pathlib.Path) -> dict[str, dict[str, Any]]:
    found = {}
    for position in positions:
        rows = map(json.loads, export(operator, position, work).read_text().splitlines())
        found[position] = {row["key"]: "deleted" if row.get("deleted") else row["state"]
                           for row in rows if "key" in row}
    return found


def put(operator: Operator, book: str) -> str:
    """Calls the agent, with the book as the request id."""
    call = json.dumps({"put": {"arguments": {"book": book}}})
    return str(operator.ask("send", AGENT, "called", call, "--request-id", book)["answers"][0]["valueJSON"])


def await_gifts(operator: Operator) -> None:
    eventually(lambda: operator.state("gifts", AGENT) == {"books": GIFTS}, PATIENCE,
               "the stored casts run once, in order", pause=0.2)


def record(release: pathlib.Path, binary: str, programs: pathlib.Path, work: pathlib.Path) -> None:
    operator = Operator(binary, programs, new_folder(work), work)

    def begin(position: str) -> None:
        operator.run("export", POSITIONS[position], str(new_folder(work) / "all"), "--position", position, "--begin")

    def write_part(part: str) -> str:
        for key in ("unchanged", "changed", "deleted"):
            operator.run(*note(f"{part}:{key}", "before"), "--request-id", "before")
        begin(f"{part}.position")
        operator.run(*note(f"{part}:changed", "after"), "--request-id", "after")
        operator.run("delete", KIND, f"{part}:deleted", "--request-id", f"delete-{part}")
        return put(operator, part)

    def copy_of_data() -> str:
        return str(shutil.copytree(operator.folder / "data", new_folder(work) / "data"))

    with operator.running("data", HOSTED):
        operator.await_repairs()
        answers = {"snapshot": write_part("snapshot")}
        # A backup begins with a snapshot.
        operator.run("backup", str(new_folder(work) / "unused"))
        begin("agents.position")
        answers["tail"] = write_part("tail")
    with operator.running("data", "donor"):
        for book in GIFTS:
            operator.run("send", "donor", "donor", json.dumps(book), "--request-id", book)
    # The directory itself keeps its log tail and its waiting casts.
    with operator.running(copy_of_data(), "none"):
        operator.run("backup", "backup")
    with operator.running(copy_of_data(), HOSTED):
        await_gifts(operator)
        content = Content(changes=changes(operator, POSITIONS, work), states=operator.states(), answers=answers,
                          recorded_at=int(time.time()))
    for part in PARTS:
        check(content["changes"][f"{part}.position"][f"{part}:deleted"] == "deleted", f"the {part} has no deletion")
    pack(operator.folder, release / ARCHIVE)
    write_json(release / FILE, content)


def verify_states(operator: Operator, content: Content) -> None:
    await_gifts(operator)
    expect("the followed state of", operator.states(), content["states"])
    expect("the agent's answer to", {part: put(operator, part) for part in PARTS}, content["answers"])
    check(operator.state("called", AGENT) == {"books": list(PARTS)}, "a retry runs an agent's function again")


def verify(release: pathlib.Path, binary: str, programs: pathlib.Path, work: pathlib.Path) -> list[str]:
    """Returns what it has checked."""
    operator = Operator(binary, programs, unpack(release / ARCHIVE, work), work)
    content = json.loads((release / FILE).read_text())
    has_deletions = time.time() < content["recorded_at"] + DELETION_SECONDS
    valid = {position: keys for position, keys in content["changes"].items()
             if has_deletions or "deleted" not in keys.values()}
    # The second start reads a snapshot of this build.
    for backup in ("first.backup", "second.backup"):
        with operator.running("data", HOSTED):
            verify_states(operator, content)
            expect("the changes after", changes(operator, valid, work), valid)
            operator.run("backup", backup)
    with operator.running("restored", HOSTED, "restored", "backup"):
        verify_states(operator, content)
        export(operator, "agents.position", work, code=REFUSED)
    return ["feeds continue from their positions", "durable agents open"]
