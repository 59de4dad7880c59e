"""Records and checks the durable actors of an actor cluster: the directories of three servers, and a backup.

The program is Tests/Releases/DurableServers.swift. Each call adds its request id as a line to the actor's state.
"""

import contextlib
import copy
import json
import pathlib
import time
from collections.abc import Iterator
from typing import Any, TypedDict

import release_inspector
from cluster import CheckFailed, check, eventually, free_base_port
from load_servers import LoadServer
from release_library import link
from release_store import expect
from release_support import PATIENCE, WITH_SERVER_DOWN, new_folder, pack, unpack, write_json

FILE = "durable.json"
DATA, BACKUP = "durable.tar.xz", "durable-backup.tar.xz"
PARTS = ("snapshot", "tail")

# How many request ids an actor keeps with their answers, however old they are.
KEPT_ANSWERS = 64
# The delay of the timer that becomes due while the data is stored.
SOON_SECONDS = 30

# Keys with a message that is set aside: the call that causes it, and the lines that a retry adds.
SET_ASIDE = {
    "failed-send": ("sendGuarded", ["first - send"]),
    "failed-timer": ("startGuarded", ["first 7 -"]),
    "failed-ticks": ("repeatGuarded", ["tick", "tick"]),
}

# By key: the kind, the state, the number of waiting sends, the timers, and the messages that are set aside.
Actors = dict[str, Any]


class Content(TypedDict):
    """What the release itself read from its data."""

    actors: Actors
    # Calls with a request id, each with the answer to a retry.
    repeats: dict[str, str]
    # The highest fencing token.
    token: int
    # Only from data format 8: deleted keys that have kept a job. Their neighbours "orphaning" must get no outcome.
    keeping: list[str]


class Servers:
    """The servers of one directory, in one process. They run no actor before `host`."""

    def __init__(self, process: LoadServer) -> None:
        self.process = process
        # The servers that run.
        self.numbers: list[int] = []

    def start(self, server: int) -> None:
        self.command("start", server)
        self.numbers.append(server)

    def command(self, words: str, server: int | None = None) -> dict[str, Any]:
        """By default on the server that has started first."""
        return self.process.ask(f"{server or self.numbers[0]} {words}")

    def on_all(self, words: str) -> list[dict[str, Any]]:
        return [self.command(words, server) for server in self.numbers]

    def call(self, words: str, server: int | None = None) -> str:
        """Makes a call with a request id. Repeats it if its outcome is unknown, because an owner lost its lease."""

        def attempt() -> str | None:
            answer: str = self.command(words, server)["answer"]
            return None if answer == "unknown" else answer

        return eventually(attempt, PATIENCE, f"'{words}' has an answer")

    def expect_actors(self, expected: Actors) -> None:
        for server, actors in zip(self.numbers, self.on_all("describe"), strict=True):
            expect(f"on server {server}, the actor", actors, expected)

    def await_actors(self, expected: Actors) -> None:
        with contextlib.suppress(CheckFailed):
            eventually(lambda: self.command("describe") == expected, PATIENCE, "the actors are as expected", pause=0.2)
        # After a timeout, this names the difference.
        self.expect_actors(expected)


@contextlib.contextmanager
def running(program: pathlib.Path, data: pathlib.Path, count: int, name: str, source: str = "-",
            down: int | None = None) -> Iterator[Servers]:
    """Runs all servers but `down` on new ports. Ends them with kill -9, unless they were stopped."""
    base = free_base_port(count)
    command = [str(program), str(data), name, source, *(str(base + offset) for offset in range(count))]
    with LoadServer(command, data.with_suffix(".log")) as server:
        servers = Servers(server)
        for number in range(1, count + 1):
            if number != down:
                servers.start(number)
        yield servers


def build(programs: pathlib.Path, work: pathlib.Path) -> pathlib.Path:
    return link(("DurableServers.swift", "StoredJobs.swift"), "demo-shop", "ConclaveShopDemo", programs, work)


# Recording.


def write_part(servers: Servers, part: str) -> list[str]:
    """Writes the same kinds of data before a snapshot and after it. Returns the calls whose ids never expire."""
    kept = [f"write {part}:plain first", f"write {part}:plain second remark", f"refuse {part}:plain third"]
    kept += [f"answerAtLength {part}:plain fourth", f"write both {part}", f"forward {part}:sender {part}"]
    kept += [f"startDistant {part}:distant first", f"startAndCancel {part}:distant second"]
    kept += [f"startTicking {part}:ticking first", f"startJob {part}:job first"]
    kept += [f"{action} {part}:{key} first" for key, (action, _) in SET_ASIDE.items()]
    kept += [f"sendGuarded {part}:{key} first" for key in ("retried", "discarded")]
    busy = [f"write {part}:busy {number}" for number in range(KEPT_ANSWERS + 3)]
    deleted = [f"startDistant {part}:deleted first", f"delete {part}:deleted second", f"write {part}:old first"]
    deleted += [f"startJob {part}:orphaning first", f"delete {part}:orphaning second"]
    deleted += [f"startJob {part}:keeping first", f"deleteKeepingJobs {part}:keeping second"]
    for number, words in enumerate(kept + busy + deleted):
        servers.call(words, server=number % 3 + 1)

    def actor(key: str) -> Any:
        return servers.command("describe")[f"{part}:{key}"]

    failing = [*SET_ASIDE, "retried", "discarded"]
    eventually(lambda: all(actor(key)["set_aside"] for key in failing), PATIENCE, "messages are set aside", pause=1)
    servers.command(f"discard {part}:discarded")
    servers.call(f"open {part}:retried second")
    servers.command(f"retry {part}:retried")
    eventually(lambda: len(actor("retried")["state"]["lines"]) == 3, PATIENCE, "a retried message arrives")
    return kept + busy[-KEPT_ANSWERS:]


def record(release: pathlib.Path, programs: pathlib.Path, work: pathlib.Path) -> None:
    """Three servers after kill -9.

    Server 1 takes another snapshot for the backup, so its snapshot and the tails of the others must agree.
    """
    data, backup = new_folder(work), new_folder(work)
    with running(build(programs, work), data, 3, "actors") as servers:
        servers.on_all("host")
        calls = write_part(servers, "snapshot")
        servers.command("register snapshot")
        # A backup begins with a snapshot.
        servers.on_all(f"backup {new_folder(work) / 'unused'}")
        calls += write_part(servers, "tail")
        servers.call("delete snapshot:old second")
        token = max(servers.command("register tail")["token"], servers.command("token")["token"])
        repeats = {words: servers.call(words) for words in calls}
        release_inspector.record(release, servers.command("inspect")["port"])
        began = time.monotonic()
        servers.call("startSoon soon first")
        servers.command(f"backup {backup / 'backup'}")
        content = Content(actors=servers.command("describe"), repeats=repeats, token=token,
                          keeping=[f"{part}:keeping" for part in PARTS])
        servers.expect_actors(content["actors"])
    check(time.monotonic() - began < SOON_SECONDS, "a timer fired during the recording. Use a less busy machine")
    for server in data.iterdir():
        check(any("snap" in path.name for path in server.iterdir()), f"{server} has no snapshot")
    pack(data, release / DATA)
    pack(backup, release / BACKUP)
    write_json(release / FILE, content)


# Checking.


def add_lines(actor: dict[str, Any], *lines: str) -> None:
    actor["state"]["lines"] += lines


def await_due_timer(servers: Servers, actors: Actors) -> None:
    add_lines(actors["soon"], "ring")
    actors["soon"]["timers"] = []
    servers.await_actors(actors)


def resume(servers: Servers, content: Content) -> None:
    """Lets all that waited in the data take effect, and changes the content's actors to the result."""
    actors = content["actors"]
    servers.on_all("host-archive")
    filed = [f"{part} {rest}" for part in PARTS for rest in ("1 both 2", "- second 3", "4 - 5")]
    actors["archive"].update(state={"lines": filed}, waiting=0)
    for part in PARTS:
        # An open notebook cancels its repeating timer at the second tick.
        for name, (_, lines) in {**SET_ASIDE, "ticking": ("", ["tick", "tick"])}.items():
            key = f"{part}:{name}"
            servers.call(f"open {key} opened")
            servers.command(f"retry {key}")
            add_lines(actors[key], "opened", *lines)
            actors[key]["state"]["isOpen"] = True
            actors[key].update(timers=[], set_aside=[])
        # Data format 3 has no jobs.
        if f"{part}:job" in actors:
            add_lines(actors[f"{part}:job"], "first done")
    for key in content.get("keeping", []):
        actors[key] = copy.deepcopy(actors["tail:job"])
        actors[key]["state"]["lines"] = ["first done"]
    servers.on_all("run-jobs")
    eventually(lambda: not servers.command("jobs describe")["jobs"], PATIENCE, "all jobs end", pause=0.2)
    servers.await_actors(actors)


def verify_calls(servers: Servers, content: Content, start: int) -> None:
    """Retries get their first answers, this build decodes each state, and new turns continue the old ones."""
    actors = content["actors"]
    for number, (words, first) in enumerate(content["repeats"].items()):
        answer = servers.call(words, server=servers.numbers[number % len(servers.numbers)])
        check(answer == first, f"a retry of '{words}' gets '{answer}', not '{first}'")
    for part in PARTS:
        key = f"{part}:plain"
        expect(f"in {key}, the field", servers.command(f"read {key}")["state"], actors[key]["state"])
    for key in ("snapshot:deleted", "snapshot:old", "tail:deleted"):
        check(not servers.command(f"read {key}")["state"]["lines"], f"{key} was deleted, but has its state again")
    words = f"write both new-{start}"
    add_lines(actors["both"], f"new-{start}")
    content["repeats"][words] = answer = servers.call(words)
    check(answer == f"line {len(actors['both']['state']['lines'])}", f"'{words}' gets '{answer}'")


def verify_tokens(servers: Servers, content: Content, start: int) -> None:
    singleton = eventually(lambda: servers.command("token")["token"], PATIENCE, "the singleton starts")
    tokens = [singleton, servers.command(f"register new-{start}")["token"]]
    check(min(tokens) > content["token"], f"the fencing tokens {tokens} are not above {content['token']}")
    content["token"] = max(tokens)


def verify_data(archive: pathlib.Path, content: Content, program: pathlib.Path, work: pathlib.Path) -> None:
    """Opens the data three times: as stored, with new entries after the old ones, and with a new snapshot."""
    data, count, name, backup = unpack(archive, work), 3, "actors", "-"
    if (data / "backup").exists():
        data, count, name, backup = new_folder(work), 1, "restored", str(data / "backup")
    else:
        # In a cluster, the other servers would repair one that cannot read its data, and so hide the bug.
        for server in unpack(archive, work).iterdir():
            with running(program, new_folder(work), 1, "alone", str(server)) as servers:
                servers.expect_actors(content["actors"])
    for start in range(3):
        with running(program, data, count, name, backup if start == 0 else "-") as servers:
            servers.expect_actors(content["actors"])
            servers.on_all("host")
            if start == 0:
                await_due_timer(servers, content["actors"])
            # The other messages of the release wait until they have also been in a snapshot of this build.
            if start == 2:
                resume(servers, content)
            verify_calls(servers, content, start)
            verify_tokens(servers, content, start)
            # Some metrics appear after a server's first turn. Only a single server is sure to have run one.
            if start == 0 and count == 1 and archive.with_name(release_inspector.FILE).exists():
                release_inspector.verify(archive.parent, servers.command("inspect")["port"])
            if start == 1:
                servers.on_all(f"backup {new_folder(work) / 'unused'}")
            servers.expect_actors(content["actors"])
            servers.process.stop()


def verify_with_server_down(archive: pathlib.Path, content: Content, program: pathlib.Path, work: pathlib.Path) -> None:
    """Two servers do all that waited in the data, and new turns. Then the third returns, and catches up."""
    actors = content["actors"]
    with running(program, unpack(archive, work), 3, "actors", down=3) as servers:
        servers.expect_actors(actors)
        servers.on_all("host")
        await_due_timer(servers, actors)
        resume(servers, content)
        verify_calls(servers, content, 0)
        verify_tokens(servers, content, 0)
        servers.call("startJob new:job first")
        actors["new:job"] = servers.command("describe")["new:job"]
        actors["new:job"].update(waiting=0)
        actors["new:job"]["state"]["lines"] = ["first", "first done"]
        servers.await_actors(actors)
        servers.start(3)
        servers.expect_actors(actors)
        servers.command("host", 3)
        verify_calls(servers, content, 1)
        servers.expect_actors(actors)


def verify(release: pathlib.Path, programs: pathlib.Path, work: pathlib.Path) -> list[str]:
    """Returns what it has checked."""
    program, content = build(programs, work), json.loads((release / FILE).read_text())
    with_server_down = [(DATA, verify_with_server_down)] if release.name in WITH_SERVER_DOWN else []
    for name, verify_archive in ((DATA, verify_data), (BACKUP, verify_data), *with_server_down):
        try:
            verify_archive(release / name, copy.deepcopy(content), program, work)
        except CheckFailed as failure:
            raise CheckFailed(f"{name}, in {verify_archive.__name__}: {failure}") from None
    has_inspector = (release / release_inspector.FILE).exists()
    return ["the durable actors and their backup open", *(["the inspector's routes exist"] if has_inspector else [])]
