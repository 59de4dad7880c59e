"""What the parts of Scripts/releases share: archives, single servers, and requests that outlast an election."""

import contextlib
import io
import json
import lzma
import os
import pathlib
import subprocess
import tarfile
import tempfile
from collections.abc import Iterator
from typing import Any

from cluster import CheckFailed, Client, ProtocolError, ReplyError, check, eventually, free_base_port
from release_builds import LAST_RELEASE
from server import Server, node_command

# In seconds. Only ends a hang.
PATIENCE = 120

# These files describe a process, and a server's text log has paths of the machine.
PROCESS_FILES = {"log", "pid", "lock", "LOCK"}

# The codes of errors that an election or a slow disk can cause.
TRANSIENT_ERRORS = ("OVERLOADED", "NOLEADER", "STOPPING", "TIMEOUT", "UNKNOWN")

# The folders that are also opened with a server down. The first three have the oldest versions of an actor cluster's
# table, and 0.9.0 has the last before data format 8. A build must raise those versions without the third server.
WITH_SERVER_DOWN = ("0.2.0", "0.3.0", "0.4.0", "0.9.0", LAST_RELEASE)


def new_folder(work: pathlib.Path) -> pathlib.Path:
    return pathlib.Path(tempfile.mkdtemp(dir=work))


def write_json(path: pathlib.Path, value: object) -> None:
    path.write_text(json.dumps(value, indent=1, sort_keys=True) + "\n")


def shift_clock(file: pathlib.Path, seconds: int) -> None:
    """Shifts the time of day of the servers that have this --clock-shift-file."""
    file.touch()
    with file.open("r+b") as content:
        content.write(seconds.to_bytes(4, "little", signed=True))


def pack(folder: pathlib.Path, archive: pathlib.Path) -> None:
    """Compresses the files in a folder, without their owners and times.

    Segments are preallocated, so the zeros at the end of a file are left out. The member's comment has the full size.
    """
    with tarfile.open(archive, "w:xz", format=tarfile.PAX_FORMAT) as tar:
        for path in sorted(folder.rglob("*")):
            if path.is_file() and path.name not in PROCESS_FILES:
                content = path.read_bytes().rstrip(b"\0")
                member = tarfile.TarInfo(str(path.relative_to(folder)))
                member.size = len(content)
                member.pax_headers = {"comment": str(path.stat().st_size)}
                tar.addfile(member, io.BytesIO(content))


def unpack(archive: pathlib.Path, work: pathlib.Path) -> pathlib.Path:
    """Returns a new folder with the files that `pack` was given, byte for byte."""
    folder = new_folder(work).resolve()
    try:
        with tarfile.open(fileobj=io.BytesIO(lzma.decompress(archive.read_bytes()))) as tar:
            for member in tar:
                path = (folder / member.name).resolve()
                source = tar.extractfile(member)
                if source is None or folder not in path.parents:
                    raise CheckFailed(f"{member.name} is not a file inside the archive's folder")
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(source.read())
                os.truncate(path, int(member.pax_headers["comment"]))
    except (OSError, lzma.LZMAError, tarfile.TarError) as error:
        raise CheckFailed(f"cannot unpack {archive}: {error}") from None
    return folder


def insist(port: int, *words: object) -> Any:
    """Repeats a command until a leader answers it. The command must be safe to repeat."""

    def attempt() -> list[Any] | None:
        with contextlib.suppress(OSError, ProtocolError), Client(port, timeout=PATIENCE) as client:
            reply = client.command(*words)
            if not (isinstance(reply, ReplyError) and reply.startswith(TRANSIENT_ERRORS)):
                return [reply]
        return None

    return eventually(attempt, PATIENCE, f"port {port} answers {words[0]}")[0]


def require(port: int, *words: object) -> Any:
    """Like `insist`, but an error reply fails the check."""
    reply = insist(port, *words)
    check(not isinstance(reply, ReplyError), f"{' '.join(map(str, words))} fails: {reply}")
    return reply


def fields(reply: list[Any]) -> dict[str, Any]:
    """A map from its form in RESP2: names and values in turn."""
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2], strict=True)}


class Node:
    """The ports of one `conclave node`."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.port = free_base_port(2)
        self.http_port = self.port + 1
        self.peer_port = self.port + 100
        self.peer_address = f"127.0.0.1:{self.peer_port}"

    @contextlib.contextmanager
    def running(self, binary: str, data: pathlib.Path, *options: str) -> Iterator[None]:
        """Runs the server alone, unless the options have --join. Ends it with kill -9."""
        peers = None if "--join" in options else {self.number: self.peer_address}
        command = node_command(binary, self.number, "--json", "--peer-port", str(self.peer_port), *options,
                               client_port=self.port, data=data, peers=peers)
        with tempfile.NamedTemporaryFile(prefix=f"server-{self.number}-") as log, \
                Server(command, pathlib.Path(log.name)) as server:

            def listens() -> bool:
                server.check_alive()
                with contextlib.suppress(OSError, ProtocolError), Client(self.port, timeout=PATIENCE) as client:
                    return bool(client.command("PING") == "PONG")
                return False

            eventually(listens, PATIENCE, f"server {self.number} listens")
            yield


def help_text(*command: str) -> str:
    return subprocess.run([*command, "--help"], stdout=subprocess.PIPE, text=True, check=True).stdout
