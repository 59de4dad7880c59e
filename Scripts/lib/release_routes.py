"""Records and checks what a release's servers offer: HTTP routes, metrics, settings, and the store's commands.

A line of the file names one of them, such as `launcher GET /metrics` or `command client setname`.
"""

import contextlib
import http.client
import pathlib
import re
from collections.abc import Iterator

from cluster import Client, Cluster, ReplyError, check, eventually
from inspector_password import HEADERS
from release_support import PATIENCE, Node, fields, insist, new_folder, require

FILE = "routes.txt"

# The bodies of POST /faults. They are sent last, because they take effect.
FAULTS = """
    write 1 | burst 1 | start-writes | stop-writes | slow 1 2 | cut 1 2 | heal 1 2 | split 3 | pause 3 | resume 3
    cut-one-way 1 2 | cut-both-ways 1 2 | isolate 1 | deafen 1 | halves 1 | bridge 1 | chain 1 | hub 1 | disconnect 1 2
    slow-link 1 2 5 ms | slow 1 2 5 ms | thin-links 1 1000 kbit/s | heal | start 3
    kill 3 | restart 3 | repair | replace 3
"""

# The subcommands and options that COMMAND LIST does not have.
FORMS = """
    raft.node list | raft.node add | raft.node remove | raft.node promote | raft.node demote | raft.node change
    raft.node help | raft.session register | raft.session keepalive | raft.session end | raft.session help
    raft.snapshot open | raft.snapshot read 1 0
    set k v nx get ex 9 | set k v xx px 9 | set k v ifeq v exat 9 | set k v ifne v pxat 9 | set k v keepttl
    set k v ifdeq 0000000000000000 | set k v ifdne 0000000000000000 | delex k ifeq v | delex k ifne v
    delex k ifdeq 0000000000000000 | delex k ifdne 0000000000000000 | expire k 9 nx | expire k 9 xx gt | expire k 9 lt
    getex k ex 9 | getex k px 9 | getex k exat 9 | getex k pxat 9 | getex k persist | copy k l replace
    scan 0 match * count 9 type string | flushall sync | flushall async | hello 2 setname name
"""


def items(text: str) -> list[str]:
    return [item.strip() for item in re.split(r"[|\n]", text) if item.strip()]


def fetch(port: int, path: str, body: str | None = None) -> tuple[int, str]:
    """Returns the status and the text. Of a stream of events, the text is only the first line."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
        connection.request("GET" if body is None else "POST", path, body, HEADERS)
        response = connection.getresponse()
        is_stream = "event-stream" in response.getheader("content-type", "")
        return response.status, (response.readline() if is_stream else response.read()).decode()


def paths(port: int) -> list[str]:
    """The routes, and the files that the page loads."""
    found = ["/", "/events", "/metrics", "/livez", "/readyz"]
    for path in found:
        names = re.findall(r"""["'](?:\./|/)?([\w-]+\.(?:js|css|svg))["']""", fetch(port, path)[1])
        found += sorted({f"/{name}" for name in names} - set(found))
    return found


def metrics(port: int) -> list[str]:
    """The names of the metrics, once a server has reported."""

    def scrape() -> list[str]:
        text = fetch(port, "/metrics")[1]
        return sorted(re.findall(r"^# TYPE (\S+)", text, re.MULTILINE)) if "{" in text else []

    return eventually(scrape, PATIENCE, "/metrics has values")


def understands(port: int, words: list[str]) -> bool:
    """Sends a command on a new connection. Most names come without their arguments, which is a different error."""
    with Client(port, timeout=PATIENCE) as client:
        reply = client.command(*words)
    if not isinstance(reply, ReplyError):
        return True
    has_arguments = len(words) > 2
    return not re.match(r"ERR .*(unknown|syntax|unsupported)", reply, re.IGNORECASE) and not (
        has_arguments and "wrong number" in reply
    )


class Servers:
    """The client port of a single server, and the HTTP ports by the name that a line starts with."""

    def __init__(self, port: int, http_ports: dict[str, int]) -> None:
        self.port = port
        self.http_ports = http_ports

    def offers(self, line: str) -> bool:
        match line.split():
            case ["command", *words]:
                return understands(self.port, words)
            case ["setting", name]:
                return name in fields(require(self.port, "CONFIG", "GET", name))
            case [program, "metric", name]:
                return name in metrics(self.http_ports[program])
            case [program, "GET", path]:
                return fetch(self.http_ports[program], path)[0] == 200
            case [program, "POST", path, *body]:
                return fetch(self.http_ports[program], path, " ".join(body))[0] == 202
        return False

    def missing(self, lines: list[str]) -> str:
        return "".join(f"\n  {line}" for line in lines if not self.offers(line))


@contextlib.contextmanager
def running(binary: str, work: pathlib.Path) -> Iterator[Servers]:
    with Cluster(binary, data=str(new_folder(work)), options=["--faults"]) as cluster:
        url = cluster.wait_ready(PATIENCE).wait_for("page", PATIENCE)["url"]
        server = Node(1)
        with server.running(binary, new_folder(work), "--new-cluster", "--http-port", str(server.http_port)):
            insist(server.port, "DBSIZE")
            yield Servers(server.port, {"launcher": int(url.rstrip("/").rpartition(":")[2]), "node": server.http_port})


def record(release: pathlib.Path, binary: str, work: pathlib.Path) -> None:
    with running(binary, work) as servers:
        names = sorted(name.decode().replace("|", " ") for name in require(servers.port, "COMMAND", "LIST"))
        lines = [f"command {words}" for words in names + items(FORMS)]
        lines += [f"setting {name}" for name in sorted(fields(require(servers.port, "CONFIG", "GET", "*")))]
        for program, port in servers.http_ports.items():
            lines += [f"{program} GET {path}" for path in paths(port)]
            lines += [f"{program} metric {name}" for name in metrics(port)]
        lines += [f"launcher POST /faults {fault}" for fault in items(FAULTS)]
        missing = servers.missing(lines)
        check(not missing, f"the release does not offer:{missing}")
    (release / FILE).write_text("\n".join(lines) + "\n")


def verify(release: pathlib.Path, binary: str, work: pathlib.Path) -> list[str]:
    """Returns what it has checked."""
    lines = (release / FILE).read_text().splitlines()
    with running(binary, work) as servers:
        for line in ("command no-such-name", "command client no-such-name", "command set k v no-such-option"):
            check(not servers.offers(line), f"this check no longer recognizes the error for '{line}'")
        missing = servers.missing(lines)
    check(not missing, f"the servers no longer offer:{missing}")
    return [f"{len(lines)} commands, routes, metrics and settings exist"]
