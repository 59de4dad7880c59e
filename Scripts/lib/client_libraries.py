"""Gets four Redis libraries, and calls the store through them. Each library gets an address and no other setting.

A call has a form, a key and words. The forms are "single", "pipeline" and "transaction". The word "read" is a STRLEN of
the key, and any other word is an APPEND of that word and a space.
"""

import contextlib
import fcntl
import importlib
import importlib.metadata
import os
import shutil
import subprocess
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, NamedTuple, Protocol

from cluster import check
from debian_swift import download, unpack
from platform_checks import TOOLS, Missing, output, require_x86_linux, write
from server import Server

LIB = Path(__file__).resolve().parent
FOLDER = TOOLS / "clients"
REQUIREMENTS = [LIB / "requirements.txt", LIB / "django-requirements.txt"]
# Debian 12 has no go-redis, so these come from Debian unstable.
PACKAGES = ["golang-go", "php-cli", "php-redis"]
# The first of these also depends on 200 packages that only its plugins import.
GO_PACKAGES = ["golang-github-redis-go-redis-dev", "golang-github-cespare-xxhash-v2-dev",
               "golang-github-dgryski-go-rendezvous-dev"]


class Outcome(NamedTuple):
    # For each word of a call, "+" if the library has reported success, and otherwise "-".
    marks: str
    error: str = ""


class Connection(Protocol):
    def call(self, form: str, key: str, words: Sequence[str]) -> Outcome: ...


class Program:
    """A program that reads each call as a line, and answers with a line that has the marks and the first error."""

    def __init__(self, process: Server) -> None:
        self._process = process

    def call(self, form: str, key: str, words: Sequence[str]) -> Outcome:
        self._process.tell(" ".join([form, key, *words]))
        marks, _, error = self._process.read_line().partition(" ")
        return Outcome(marks, error)


class RedisPy:
    def __init__(self, client: Any) -> None:
        self._client = client
        self._error = importlib.import_module("redis").RedisError

    def call(self, form: str, key: str, words: Sequence[str]) -> Outcome:
        target = self._client if form == "single" else self._client.pipeline(transaction=form == "transaction")
        try:
            replies = [target.strlen(key) if word == "read" else target.append(key, f"{word} ") for word in words]
            if form != "single":
                replies = target.execute(raise_on_error=False)
        except self._error as error:
            replies = [error] * len(words)
        errors = (str(reply) for reply in replies if not isinstance(reply, int))
        return Outcome("".join("+" if isinstance(reply, int) else "-" for reply in replies), next(errors, ""))


class DjangoRedis:
    """A single call is the cache's `add`. The cache has no APPEND, so other calls use its connections directly."""

    def __init__(self, port: int) -> None:
        self.cache = importlib.import_module("django.core.cache").caches.create_connection(str(port))
        self._direct = RedisPy(self.cache.client.get_client())
        self._error = importlib.import_module("redis").RedisError

    def call(self, form: str, key: str, words: Sequence[str]) -> Outcome:
        stored_key = str(self.cache.make_key(key))
        if form != "single":
            return self._direct.call(form, stored_key, words)
        try:
            is_added = self.cache.add(key, int(words[0]), timeout=None)
        except self._error as error:
            return Outcome("-", str(error))
        check(is_added, f"django-redis's add has found its own new key {key}, so it was sent twice")
        return Outcome("+")


def install() -> None:
    """Downloads what FOLDER lacks. Nothing is installed on the machine."""
    require_x86_linux()
    wanted = "".join(file.read_text() for file in REQUIREMENTS) + " ".join(PACKAGES + GO_PACKAGES)
    stamp = FOLDER / "contents"
    TOOLS.mkdir(exist_ok=True)
    with (TOOLS / "clients.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if stamp.exists() and stamp.read_text() == wanted:
            return
        if FOLDER.exists():
            shutil.rmtree(FOLDER)
        download(FOLDER / "apt", "Debian's Go and PHP", PACKAGES, GO_PACKAGES)
        unpack(FOLDER / "apt/cache/archives", FOLDER / "debian")
        unpack(FOLDER / "apt/lone", FOLDER / "debian")
        shutil.rmtree(FOLDER / "apt")
        pip = [sys.executable, "-m", "pip", "install", "-q", "--disable-pip-version-check", "--no-deps",
               "--target", str(FOLDER / "python"), *(f"--requirement={file}" for file in REQUIREMENTS)]
        if subprocess.run(pip).returncode:
            raise Missing("pip cannot install django-redis")
        stamp.write_text(wanted)


def build_go_program(folder: Path) -> list[str]:
    usr = FOLDER / "debian/usr"
    # Go finds the import "go-redis/v9" in Debian's folder only for a program that is in GOPATH and has a go.mod.
    source = folder / "go/src/client"
    write(source / "go.mod", "module client\n")
    shutil.copy(LIB / "redis-client.go", source)
    settings = {"GOROOT": f"{usr}/lib/go", "GOPATH": f"{folder}/go:{usr}/share/gocode", "GOCACHE": f"{FOLDER}/go-cache",
                "GO111MODULE": "off", "GOTOOLCHAIN": "local", "GOENV": "off", "GOFLAGS": "", "CGO_ENABLED": "0"}
    done = subprocess.run([usr / "lib/go/bin/go", "build", "-o", folder / "go-redis", "client"],
                          env={**os.environ, **settings})
    check(done.returncode == 0, "redis-client.go does not compile")
    return [str(folder / "go-redis")]


def php_program() -> list[str]:
    """PHP runs with the C library that it was downloaded with, and without the machine's php.ini."""
    usr = FOLDER / "debian/usr"
    libraries = usr / "lib/x86_64-linux-gnu"
    extensions = next(usr.glob("lib/php/*/redis.so")).parent
    return [str(libraries / "ld-linux-x86-64.so.2"), "--library-path", str(libraries),
            str(next(usr.glob("bin/php[0-9]*"))), "-n", "-d", "display_errors=stderr",
            "-d", f"extension_dir={extensions}", "-d", "extension=igbinary", "-d", "extension=redis",
            str(LIB / "redis-client.php")]


class Libraries:
    """Needs `install`. Django permits only one of these in a process."""

    NAMES = ("redis-py", "django-redis", "go-redis", "phpredis")

    def __init__(self, ports: Iterable[int], folder: Path, stack: contextlib.ExitStack) -> None:
        self._folder = folder
        self._stack = stack
        self._programs = {"go-redis": build_go_program(folder), "phpredis": php_program()}
        sys.path.insert(0, str(FOLDER / "python"))
        importlib.import_module("django.conf").settings.configure(CACHES={
            str(port): {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://127.0.0.1:{port}/0"}
            for port in ports})

    def versions(self) -> str:
        version = importlib.metadata.version
        found = [f"redis-py {version('redis')}",
                 f"django-redis {version('django-redis')} on Django {version('django')}"]
        found += [f"{name} {output([*command, 'version']).strip()}" for name, command in self._programs.items()]
        return ", ".join(found)

    def connect(self, name: str, port: int) -> Connection:
        if name == "redis-py":
            return RedisPy(importlib.import_module("redis").Redis(host="127.0.0.1", port=port))
        if name == "django-redis":
            return DjangoRedis(port)
        process = Server([*self._programs[name], str(port)], self._folder / f"{name}.log", is_interactive=True)
        return Program(self._stack.enter_context(process))
