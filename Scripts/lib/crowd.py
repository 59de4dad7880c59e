"""Runs CrowdLoad: a process with many actors and an inspector."""

import contextlib
import json
import os
import subprocess
import urllib.request
from collections.abc import Iterator
from typing import Any

from cluster import check


def get_json(url: str) -> Any:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=120) as response:
        return json.load(response)


class Crowd:
    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self.process = process
        self.url = self._read()

    def ask(self, command: str) -> str:
        assert self.process.stdin
        print(command, file=self.process.stdin, flush=True)
        return self._read()

    def _read(self) -> str:
        assert self.process.stdout
        line = self.process.stdout.readline().strip()
        check(line, "CrowdLoad has ended")
        return line


@contextlib.contextmanager
def crowd(program: str, actors: int, password: str | None = None) -> Iterator[Crowd]:
    environment = {**os.environ, "CROWD_PASSWORD": password} if password else None
    with subprocess.Popen([program, str(actors)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          env=environment) as process:
        try:
            yield Crowd(process)
        finally:
            process.kill()
