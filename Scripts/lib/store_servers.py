"""Three servers of the store on loopback, which a script restarts one by one with other options or builds."""

import contextlib
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from cluster import Client, ProtocolError, free_base_port, stable_leader
from server import Server, node_command

IDS = (1, 2, 3)


class StoreServers:
    def __init__(self, binary: str, folder: Path, stack: contextlib.ExitStack, reply_seconds: float) -> None:
        self.binary = binary
        self.folder = folder
        self._stack = stack
        self._reply_seconds = reply_seconds
        base = free_base_port(len(IDS) + 1)
        self.ports = {server: base + server for server in IDS}
        self.peer_ports = {server: base + 100 + server for server in IDS}
        self.spare_port = base
        self.running: dict[int, Server] = {}

    def launch(self, server: int, binary: str, options: Sequence[str], is_founder: bool = True) -> None:
        command = node_command(binary, server, *options, *stable_leader(), client_port=self.ports[server],
                               data=self.folder / f"node-{server}", peers=self.peer_ports if is_founder else None)
        self.running[server] = self._stack.enter_context(Server(command, self.log(server)))

    def stop(self, server: int) -> None:
        self.running.pop(server).stop()

    def log(self, server: int) -> Path:
        return self.folder / f"log-{server}"

    def check_alive(self) -> None:
        for server in self.running.values():
            server.check_alive()

    def ask(self, server: int, *words: object) -> Any:
        """The reply, or None if the server cannot be reached."""
        self.check_alive()
        with contextlib.suppress(OSError, ProtocolError), Client(self.ports[server], self._reply_seconds) as client:
            return client.command(*words)
        return None

    def operate(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs a subcommand of `binary` with all servers as its endpoints."""
        endpoints = ",".join(f"127.0.0.1:{port}" for port in self.ports.values())
        command = [self.binary, *words, "--endpoints", endpoints]
        return subprocess.run(command, capture_output=True, text=True, check=False)
