"""Records and checks a release's key-value data: a launcher's directory, a server's directory, and a backup."""

import contextlib
import hashlib
import json
import pathlib
import subprocess
from collections.abc import Iterator, Sequence
from typing import Any, TypedDict

from cluster import CheckFailed, Client, Cluster, ReplyError, check, eventually
from release_support import (
    PATIENCE,
    WITH_SERVER_DOWN,
    Node,
    fields,
    insist,
    new_folder,
    pack,
    require,
    shift_clock,
    unpack,
    write_json,
)
from store_servers import IDS, StoreServers

FILE = "content.json"

# Both are centuries away, so that the checks do not depend on the date.
DEADLINE_SECONDS = 30_000_000_000
LIFETIME_SECONDS = 20_000_000_000

# Its deadline passes while the data is stored.
SHORT_LEASE = "short-lease"


class Content(TypedDict):
    """What the release itself read from its data. Bytes are written as Latin-1."""

    # None for a key that was deleted or has expired.
    values: dict[str, str | None]
    # The replies to PEXPIRETIME, for the keys that have a deadline.
    deadlines: dict[str, int]
    # Commands of RAFT.ONCE that were applied, each with its reply.
    repeats: list[tuple[list[str], str]]
    ended_sessions: list[int]
    members: dict[str, str]
    cluster_id: str
    snapshot_index: int
    # Only from data format 8: the setting notify-keyspace-events.
    notifications: str


def shown(value: bytes | None) -> str | None:
    if value is None:
        return None
    return value.decode("latin-1") if len(value) <= 40 else f"sha256:{hashlib.sha256(value).hexdigest()}"


def read_values(port: int, keys: Sequence[str]) -> dict[str, str | None]:
    values = require(port, "MGET", *(key.encode("latin-1") for key in keys))
    return {key: shown(value) for key, value in zip(keys, values, strict=True)}


def read_deadlines(port: int, keys: Sequence[str]) -> dict[str, int]:
    times = {key: require(port, "PEXPIRETIME", key.encode("latin-1")) for key in keys}
    return {key: time for key, time in times.items() if time >= 0}


def read_members(port: int) -> dict[str, str]:
    members = map(fields, require(port, "RAFT.NODE"))
    return {str(member["id"]): member["standing"].decode() for member in members}


def read_notifications(port: int) -> str:
    letters: bytes = require(port, "CONFIG", "GET", "notify-keyspace-events")[1]
    return letters.decode()


# Recording. A word that starts with @ is a key.

# Every kind of log entry that format 1 has.
FIRST_WRITES = """
    SET @plain one | SET @plain two | SET @plain three XX GET | SET @plain four NX | SET @absent five XX
    MSET @first 1 @second 2 @third 3 | DEL @second | UNLINK @third | APPEND @text ab | APPEND @text cd
    INCR @count | INCRBY @count 40 | DECR @count | DECRBY @negative 9223372036854775807 | SET @old-1 a | SET @old-2 b
"""

# The kinds that format 2 adds.
SECOND_WRITES = f"""
    SET @exat a EXAT {DEADLINE_SECONDS} | SET @exat b KEEPTTL | SET @ex a EX {LIFETIME_SECONDS} | SET @expired a PX 1
    SET @expire a | PEXPIREAT @expire {DEADLINE_SECONDS}123 NX | EXPIRE @expire 5 GT
    SETEX @persist {LIFETIME_SECONDS} a | PERSIST @persist | SET @getex a | GETEX @getex EX {LIFETIME_SECONDS}
    SET @compared a | SET @compared b IFEQ a | SET @compared c IFNE b | SET @compared d IFDEQ 0000000000000000
    SET @delex a | DELEX @delex IFEQ a | DELEX @compared IFEQ x | SET @getdel a | GETDEL @getdel
    SETNX @setnx a | MSETNX @setnx b @msetnx b | INCRBYFLOAT @float 1.25 | SETRANGE @range 3 abc
    COPY @exat @copy | SET @from a | RENAME @from @to | RENAMENX @to @copy | PUBLISH channel message
    WATCH @watched | MULTI | SET @watched a | GET @watched | INCR @count | EXEC
    WATCH @watched | SET @watched b | MULTI | SET @aborted a | EXEC
"""


class Writer:
    """Writes the same kinds of data before a snapshot and after it."""

    def __init__(self, port: int, clock: pathlib.Path | None = None) -> None:
        """`clock` is the --clock-shift-file of a sole server. With it, each part begins with a repair of the time."""
        self.port = port
        self.clock = clock
        self.keys: dict[str, None] = {}
        self.repeats: list[tuple[list[str], str]] = []
        self.ended_sessions: list[int] = []
        self.sessions: list[int] = []

    def key(self, name: str) -> bytes:
        self.keys[name] = None
        return name.encode("latin-1")

    def repair_time(self, clock: pathlib.Path) -> None:
        """Writes the kind of log entry that format 3 adds."""
        shift_clock(clock, 3600)
        require(self.port, "SET", self.key("ahead"), "a", "EX", LIFETIME_SECONDS)
        shift_clock(clock, 0)
        eventually(lambda: require(self.port, "RAFT.REPAIR_TIME"), PATIENCE, "a repair corrects the store's time")

    def write(self, part: str) -> None:
        if self.clock:
            self.repair_time(self.clock)
        script = FIRST_WRITES + SECOND_WRITES
        commands: list[list[object]] = [
            [self.key(f"{part}:{word[1:]}") if word[0] == "@" else word for word in line.split()]
            for line in script.replace("|", "\n").splitlines()
            if line.strip()
        ]
        commands += [
            ["SET", self.key(f"{part}:\0\r\n\xff"), b"\0\xff\r\n"],
            ["SET", self.key(f"{part}:empty"), ""],
            ["SET", self.key(f"{part}:long"), bytes(range(256)) * 400],
        ]
        with Client(self.port, timeout=PATIENCE) as client:
            for command in commands:
                reply = client.command(*command)
                check(not isinstance(reply, ReplyError), f"{command[0]} fails: {reply}")
            # These arrive together, so one entry has several writes.
            client.pipeline([["SET", self.key(f"{part}:batch-{number}"), number] for number in range(4)])
        self.write_in_sessions(part)

    def write_in_sessions(self, part: str) -> None:
        self.sessions.append(require(self.port, "RAFT.SESSION", "REGISTER"))
        self.key("once")
        for session in self.sessions:
            require(self.port, "RAFT.SESSION", "KEEPALIVE", session)
            command = ["RAFT.ONCE", str(session), str(len(self.repeats) + 1), "1", "APPEND", "once", part]
            self.repeats.append((command, repr(require(self.port, *command))))
        self.ended_sessions.append(require(self.port, "RAFT.SESSION", "REGISTER"))
        require(self.port, "RAFT.SESSION", "END", self.ended_sessions[-1])

    def write_snapshot_and_tail(self, ports: Sequence[int]) -> None:
        require(self.port, "CONFIG", "SET", "notify-keyspace-events", "Ex")
        require(self.port, "SET", self.key("flushed"), "a")
        require(self.port, "FLUSHALL")
        self.write("snapshot")
        for port in ports:
            require(port, "DBSIZE")
            require(port, "RAFT.SNAPSHOT")
        self.write("tail")
        # The tail of a sole server leaves the setting to its snapshot.
        if len(ports) > 1:
            require(self.port, "CONFIG", "SET", "notify-keyspace-events", "Kg")
        require(self.port, "DEL", "snapshot:old-1")
        require(self.port, "APPEND", "snapshot:old-2", "changed in the tail")

    def finish(self, ports: Sequence[int]) -> Content:
        """Returns the content, once all servers have it."""
        keys = list(self.keys)
        eventually(lambda: insist(self.port, "GET", "tail:expired") is None, PATIENCE, "a key expires")
        info = [fields(require(port, "RAFT.INFO")) for port in ports]
        content = Content(
            values=read_values(self.port, keys),
            deadlines=read_deadlines(self.port, keys),
            repeats=self.repeats,
            ended_sessions=self.ended_sessions,
            members=read_members(self.port),
            cluster_id=info[0]["cluster_id"].decode(),
            snapshot_index=min(server["snapshot_index"] for server in info),
            notifications=read_notifications(self.port),
        )
        check(content["snapshot_index"] > 0, "a server has no snapshot")
        require(self.port, "SET", SHORT_LEASE, "a", "PX", 1000)
        for port in ports:
            require(port, "DBSIZE")
        return content


def record_cluster(release: pathlib.Path, binary: str, work: pathlib.Path) -> Content:
    """Three servers after a normal stop. The log tail makes server 3 a learner.

    Server 1 takes another snapshot for the backup, so its snapshot and the tails of the others must agree.
    """
    data = new_folder(work)
    with Cluster(binary, data=str(data)) as cluster:
        ports = list(cluster.wait_ready(PATIENCE).ports.values())
        writer = Writer(ports[0])
        writer.write_snapshot_and_tail(ports)
        require(ports[0], "RAFT.NODE", "DEMOTE", 3)
        content = writer.finish(ports)
        backup = new_folder(work)
        subprocess.run([binary, "snapshot", "save", backup / "backup", "--port", str(ports[0])], check=True)
        pack(backup, release / "backup.tar.xz")
        check(cluster.stop(PATIENCE) == 0, "the launcher fails")
    pack(data, release / "cluster.tar.xz")
    return content


def record_server(release: pathlib.Path, binary: str, work: pathlib.Path) -> Content:
    """One server that was killed. It joined, and replaced the founder before the snapshot."""
    data = new_folder(work)
    founder = Node(1)
    with founder.running(binary, new_folder(work), "--new-cluster"):
        require(founder.port, "DBSIZE")
        server = Node(2)
        clock = new_folder(work) / "clock"
        shift_clock(clock, 0)
        with server.running(binary, data, "--join", f"127.0.0.1:{founder.port}", "--clock-shift-file", str(clock)):
            require(founder.port, "RAFT.NODE", "ADD", 2, server.peer_address)
            eventually(lambda: read_members(founder.port)["2"] == "voter", PATIENCE, "server 2 is promoted")
            require(founder.port, "RAFT.TRANSFER_LEADER", 2)
            require(server.port, "RAFT.NODE", "REMOVE", 1)
            writer = Writer(server.port, clock)
            writer.write_snapshot_and_tail([server.port])
            content = writer.finish([server.port])
    pack(data, release / "server.tar.xz")
    return content


def record(release: pathlib.Path, binary: str, work: pathlib.Path) -> None:
    contents = {"cluster": record_cluster(release, binary, work), "server": record_server(release, binary, work)}
    write_json(release / FILE, contents)


# Checking.


def expect(what: str, found: dict[str, Any], recorded: dict[str, Any]) -> None:
    for key in sorted(found.keys() | recorded.keys()):
        check(found.get(key) == recorded.get(key), f"{what} {key!r} is {found.get(key)!r}, not {recorded.get(key)!r}")


def verify_content(port: int, content: Content, is_restored: bool) -> None:
    """Checks the state of one server: each answers reads from its own copy."""
    eventually(lambda: insist(port, "GET", SHORT_LEASE) is None, PATIENCE, "the short lease expires")
    # This comes first, so that the values show a command that is applied again.
    for command, reply in content["repeats"]:
        repeated = repr(insist(port, *command))
        check(repeated == reply, f"{' '.join(command)} replies {repeated}, not {reply} as the first time")
    for session in content["ended_sessions"]:
        is_ended = isinstance(insist(port, "RAFT.SESSION", "KEEPALIVE", session), ReplyError)
        check(is_ended, f"session {session} has ended, but is alive again")
    keys = sorted({key.decode("latin-1") for key in require(port, "KEYS", "*")} | content["values"].keys())
    expect("the value of", read_values(port, keys), content["values"])
    expect("the deadline of", read_deadlines(port, keys), content["deadlines"])
    letters = read_notifications(port)
    check(letters == content.get("notifications", ""), f"notify-keyspace-events is '{letters}'")
    if is_restored:
        return
    expect("member", read_members(port), content["members"])
    info = fields(require(port, "RAFT.INFO"))
    check(info["cluster_id"].decode() == content["cluster_id"], "the cluster has another id")
    check(info["snapshot_index"] >= content["snapshot_index"], "the server does not use its snapshot")


@contextlib.contextmanager
def serving(kind: str, binary: str, data: pathlib.Path, options: Sequence[str]) -> Iterator[list[int]]:
    """Runs the servers of a directory on new ports. Returns their client ports."""
    if kind == "server":
        server = Node(2)
        with server.running(binary, data):
            yield [server.port]
        return
    with Cluster(binary, nodes=3 if kind == "cluster" else 1, data=str(data), options=options) as cluster:
        yield list(cluster.wait_ready(PATIENCE).ports.values())
        # The other servers would repair one that cannot read its data, and so hide the bug.
        for event in cluster.events:
            check(event["event"] not in ("node-quarantined", "node-exited"), f"a server does not open: {event}")


def verify_data(kind: str, release: pathlib.Path, binary: str, work: pathlib.Path) -> None:
    """Opens the data three times: as stored, with new entries after the old ones, and with a new snapshot."""
    is_restored = kind == "backup"
    content: Content = json.loads((release / FILE).read_text())["cluster" if is_restored else kind]
    data = unpack(release / f"{kind}.tar.xz", work)
    options = []
    if is_restored:
        options, data = ["--restore", str(data / "backup")], new_folder(work)
    for start in range(3):
        with serving(kind, binary, data, options) as ports:
            for port in ports:
                verify_content(port, content, is_restored)
            # A session of the release continues.
            session = content["repeats"][0][0][1]
            require(ports[0], "RAFT.ONCE", session, 100 + start, 1, "SET", f"new-{start}", "a")
            content["values"][f"new-{start}"] = "a"
            for port in ports if start == 1 else []:
                require(port, "RAFT.SNAPSHOT")
        options = []


def verify_with_server_down(release: pathlib.Path, binary: str, work: pathlib.Path) -> None:
    """The two voters take a write without the learner. Then the learner returns, and catches up."""
    content: Content = json.loads((release / FILE).read_text())["cluster"]
    with contextlib.ExitStack() as stack:
        servers = StoreServers(binary, unpack(release / "cluster.tar.xz", work), stack, PATIENCE)
        for started in (IDS[:2], IDS[2:]):
            for server in started:
                servers.launch(server, binary, ["--cluster-id", content["cluster_id"]])
            for server in started:
                verify_content(servers.ports[server], content, is_restored=False)
            key = f"new-{started[0]}"
            require(servers.ports[started[0]], "SET", key, "a")
            content["values"][key] = "a"


def verify(release: pathlib.Path, binary: str, work: pathlib.Path) -> list[str]:
    """Returns what it has checked."""
    # Backups came with expiry.
    has_backup = json.loads((release / FILE).read_text())["cluster"]["deadlines"]
    kinds = ["server", "cluster"] + (["backup"] if has_backup else [])
    for kind in kinds:
        try:
            verify_data(kind, release, binary, work)
        except CheckFailed as failure:
            raise CheckFailed(f"{kind}.tar.xz: {failure}") from None
    try:
        if release.name in WITH_SERVER_DOWN:
            verify_with_server_down(release, binary, work)
    except CheckFailed as failure:
        raise CheckFailed(f"cluster.tar.xz, with a server down: {failure}") from None
    return [f"the {kind} opens" for kind in kinds]
