"""Runs CrowdLoad: a process with many actors and an inspector."""

import contextlib
import json
import os
import urllib.request
from collections.abc import Iterator
from typing import Any

from inspector_password import HEADERS
from server import Server


def get_json(url: str) -> Any:
    request = urllib.request.Request(url, headers=HEADERS)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as response:
        return json.load(response)


class Crowd:
    def __init__(self, server: Server) -> None:
        self._server = server
        self.process = server.process
        self.url = server.read_line()

    def ask(self, command: str) -> str:
        self._server.tell(command)
        return self._server.read_line()


@contextlib.contextmanager
def crowd(program: str, actors: int, password: str | None = None, public_address: str | None = None) -> Iterator[Crowd]:
    settings = {"CROWD_PASSWORD": password, "CROWD_ADDRESS": public_address}
    environment = {**os.environ, **{name: value for name, value in settings.items() if value}}
    with Server([program, str(actors)], is_interactive=True, environment=environment) as server:
        yield Crowd(server)
