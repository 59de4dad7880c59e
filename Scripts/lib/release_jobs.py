"""Records and checks jobs in each state: the directories of three servers, and a backup.

The program is that of release_durable, with the commands of Tests/Releases/StoredJobs.swift.
"""

import contextlib
import json
import pathlib
import urllib.parse
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple, TypedDict

from cluster import CheckFailed, check, eventually
from release_durable import PARTS, Servers, build, running
from release_routes import fetch
from release_support import PATIENCE, WITH_SERVER_DOWN, new_folder, pack, unpack, write_json

FILE = "jobs.json"
DATA, BACKUP = "jobs.tar.xz", "jobs-backup.tar.xz"
FILES = {FILE, DATA, BACKUP}

# The messages that an inbox holds, and those that the command `fill` sends.
INBOX_LIMIT, FILL_COUNT = 10_000, 1000


class Case(NamedTuple):
    """A job of the recording. Its name tells the work what to do."""

    starter: str
    kind: str
    # What `state_of` may say of it in format 4 or later.
    states: tuple[str, ...]
    # With {key} and {label}.
    outcome: str
    needs_operator: bool = False


# No server hosts the starters `absent` and `full` while these jobs end, and the inbox of `full` has no room.
ENDING = {
    "done": Case("absent", "long-delay", ("gone",), "done {key} recorded"),
    "failed": Case("absent", "long-delay", ("gone",), "failed {key}"),
    "done-no-room": Case("full", "long-delay", ("message", "finished"), "done {key} recorded"),
    "failed-no-room": Case("full", "long-delay", ("message", "finished"), "failed {key}"),
}
OPEN = {
    "unhosted": Case("present", "unhosted", ("message", "waiting"), "done {key} first"),
    "cancelled": Case("present", "unhosted", ("message", "gone"), "cancelled"),
    "waiting": Case("present", "one-slot", ("waiting",), "done {key} first"),
    "running": Case("present", "long-delay", ("running",), "done {key} again"),
    "delayed": Case("present", "long-delay", ("delayed",), "done {key} again", needs_operator=True),
    # It fails every few seconds, so its delay ends while the data is stored.
    "due": Case("present", "short-delay", ("delayed", "waiting again", "running"), "done {key} again"),
    "unencodable": Case("present", "long-delay", ("set aside", "paused"), "failed {key}", needs_operator=True),
    "checkpoint": Case("present", "long-delay", ("running with a checkpoint",), "done {key} after {label}"),
    "paused": Case("present", "pausing", ("paused",), "done {key} again", needs_operator=True),
    "unreadable": Case("present", "other-type", ("unreadable",), "done {key} first"),
}
# It takes the only slot of its kind.
LOST = Case("present", "one-slot", ("running after a loss",), "done {key} again")
# Its work ignores the cancellation. That state lasts a second, so it comes last.
CANCELLING = Case("present", "long-delay", ("running",), "cancelled")


class Job(TypedDict):
    key: str
    kind: str
    states: list[str]
    outcome: str
    needs_operator: bool


# By label.
Jobs = dict[str, Job]


def state_of(stored: Mapping[str, Any] | None) -> str:
    """In format 4, a job is a durable actor, which has no state before its first message and after its end."""
    if stored is None:
        return "gone"
    if stored["state"] is None:
        return "message" if stored["waiting"] else "set aside"
    status = stored["state"]["status"]
    if status.get("claim"):
        if status["isCancelled"]:
            return "cancelling"
        return "running after a loss" if status["lost"] else "running" + " with a checkpoint" * ("checkpoint" in status)
    state: str = status.get("state", "delayed" if status["failures"] else "waiting")
    return "waiting again" if state == "waiting" and status["attempts"] else state


def wrong_states(servers: Servers, jobs: Jobs, server: int | None = None) -> list[str]:
    stored = servers.command("jobs describe", server)["jobs"]
    states = {label: state_of(stored.get(job["key"])) for label, job in jobs.items()}
    return [f"{label} is {state}" for label, state in states.items() if state not in jobs[label]["states"]]


def await_none(problems: Callable[[], list[str]]) -> None:
    with contextlib.suppress(CheckFailed):
        eventually(lambda: not problems(), PATIENCE, "no problem is left", pause=0.2)
        return
    raise CheckFailed("; ".join(problems()))


# Recording.


def start(servers: Servers, part: str, cases: Mapping[str, Case]) -> Jobs:
    jobs: Jobs = {}
    for name, case in cases.items():
        label = f"{part}:{name}"
        key = servers.command(f"jobs start {case.starter} {label} {case.kind}")["key"]
        jobs[label] = Job(key=key, kind=case.kind, states=list(case.states),
                          outcome=case.outcome.format(key=key, label=label), needs_operator=case.needs_operator)
    return jobs


def await_states(servers: Servers, jobs: Jobs) -> None:
    await_none(lambda: wrong_states(servers, jobs))


def record(release: pathlib.Path, programs: pathlib.Path, work: pathlib.Path) -> None:
    """Three servers after kill -9. Server 1 takes another snapshot for the backup, and the others keep their tails."""
    program, data, backup = build(programs, work), new_folder(work), new_folder(work)
    with running(program, data, 3, "actors") as servers:
        ending = {part: start(servers, part, ENDING) for part in PARTS}
        servers.command("jobs record-one-slot")
        jobs = start(servers, "snapshot", {"lost": LOST._replace(states=("running",))})
        await_states(servers, jobs)
    jobs["snapshot:lost"]["states"] = list(LOST.states)
    with running(program, data, 3, "actors") as servers:
        servers.on_all("jobs host-present")
        servers.command("jobs record-one-slot")
        await_states(servers, jobs)
        for number in range(INBOX_LIMIT // FILL_COUNT):
            servers.command(f"jobs fill full {number}")
        servers.on_all("jobs record")
        for part in PARTS:
            servers.command(f"jobs begin {part}")
            jobs |= ending[part] | start(servers, part, OPEN)
            servers.command(f"jobs cancel present {part}:cancelled")
            await_states(servers, jobs)
            if part == "snapshot":
                servers.on_all(f"backup {new_folder(work) / 'unused'}")
        jobs |= start(servers, "tail", {"cancelling": CANCELLING})
        await_states(servers, jobs)
        jobs["tail:cancelling"]["states"] = ["cancelling"]
        # The state ends half a lease after this commit. To lose no time, only the check of the recording reads it.
        servers.command("jobs cancel present tail:cancelling")
        servers.command(f"backup {backup / 'backup'}")
    pack(data, release / DATA)
    pack(backup, release / BACKUP)
    write_json(release / FILE, jobs)


# Checking.


def expect_states(servers: Servers, jobs: Jobs) -> None:
    for server in servers.numbers:
        wrong = wrong_states(servers, jobs, server)
        check(not wrong, f"on server {server}, {'; '.join(wrong)}")


def differences(servers: Servers, jobs: Jobs, held: Jobs, server: int | None = None) -> list[str]:
    """Empty if only the jobs in `held` are left, and each other one has given its outcome once."""
    stored = servers.command("jobs describe", server)
    starters = stored["starters"].values()
    lines = [line for starter in starters if starter["state"] for line in starter["state"]["outcomes"]]
    expected = [f"{label} {job['outcome']}" for label, job in jobs.items() if label not in held]
    found = [f"'{line}' has arrived {lines.count(line)} times, not {expected.count(line)}"
             for line in sorted({*lines, *expected}) if lines.count(line) != expected.count(line)]
    if stored["jobs"].keys() != {job["key"] for job in held.values()}:
        found.append(f"these jobs are left: {[label for label, job in jobs.items() if job['key'] in stored['jobs']]}")
    if any(starter["waiting"] for starter in starters):
        found.append("a starter has messages that wait")
    if (fillers := stored["starters"]["full"]["state"]["fillers"]) != INBOX_LIMIT:
        found.append(f"{fillers} messages of the full inbox have arrived")
    return found


def retry(port: int, job: Job) -> None:
    """A server without a leader answers 503. The job may then have been retried and be gone, which gives 404."""
    path = "/api/retry-job?" + urllib.parse.urlencode({"kind": job["kind"], "key": job["key"]})
    eventually(lambda: fetch(port, path, "")[0] in (200, 404), PATIENCE, f"the inspector answers {path}")


def finish(servers: Servers, jobs: Jobs) -> None:
    for command in ("host-present", "host-absent", "finish"):
        servers.on_all(f"jobs {command}")
    held = {label: job for label, job in jobs.items() if job["needs_operator"]}
    await_none(lambda: differences(servers, jobs, held))
    expect_states(servers, held)
    port = servers.command("inspect")["port"]
    for job in held.values():
        retry(port, job)
    await_none(lambda: [text for server in servers.numbers for text in differences(servers, jobs, {}, server)])


def verify_data(archive: pathlib.Path, jobs: Jobs, program: pathlib.Path, work: pathlib.Path) -> None:
    """Before the jobs run, they pass through a snapshot of this build."""
    # In a cluster, the other servers would repair one that cannot read its log tail, and so hide the bug.
    with running(program, new_folder(work), 1, "alone", str(unpack(archive, work) / "2")) as servers:
        expect_states(servers, jobs)
    data = unpack(archive, work)
    with running(program, data, 3, "actors") as servers:
        expect_states(servers, jobs)
        servers.on_all("jobs host-present")

        def unconverted() -> list[str]:
            stored = servers.command("jobs describe")["jobs"]
            return [f"the job {key} is no record" for key, job in stored.items()
                    if "state" not in (job["state"] or {}).get("status", {})]

        await_none(unconverted)
        servers.on_all(f"backup {new_folder(work) / 'unused'}")
    with running(program, data, 3, "actors") as servers:
        finish(servers, jobs)


def verify_with_server_down(archive: pathlib.Path, jobs: Jobs, program: pathlib.Path, work: pathlib.Path) -> None:
    """Two servers end all jobs, also those that the third ran. Then the third returns, and catches up."""
    with running(program, unpack(archive, work), 3, "actors", down=1) as servers:
        expect_states(servers, jobs)
        finish(servers, jobs)
        servers.start(1)
        wrong = differences(servers, jobs, {}, 1)
        check(not wrong, f"on the server that has returned, {'; '.join(wrong)}")


def verify_backup(archive: pathlib.Path, jobs: Jobs, program: pathlib.Path, work: pathlib.Path) -> None:
    """Two of the servers that ran the jobs never return."""
    with running(program, new_folder(work), 1, "restored", str(unpack(archive, work) / "backup")) as servers:
        expect_states(servers, jobs)
        finish(servers, jobs)


def verify(release: pathlib.Path, programs: pathlib.Path, work: pathlib.Path) -> list[str]:
    """Returns what it has checked."""
    program, jobs = build(programs, work), json.loads((release / FILE).read_text())
    with_server_down = [(DATA, verify_with_server_down)] if release.name in WITH_SERVER_DOWN else []
    for name, verify_archive in ((DATA, verify_data), (BACKUP, verify_backup), *with_server_down):
        try:
            verify_archive(release / name, jobs, program, work)
        except CheckFailed as failure:
            raise CheckFailed(f"{name}, in {verify_archive.__name__}: {failure}") from None
    return [f"each of {len(jobs)} jobs ends once, also from a backup"]
