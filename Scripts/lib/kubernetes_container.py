"""Plays the container runtime: runs a command as process 1, as the image's user, on a read-only root.

The image has the tested program and the host's /usr. A container has no control group and no seccomp profile.
"""

import contextlib
import os
import re
import shlex
import signal
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from cluster import eventually
from namespaces import Host
from platform_checks import ROOT
from server import Server
from virtual_machine import copy_program

CONTAINERFILE = (ROOT / "Demos/Deployment/Containerfile").read_text()
USER = int(re.findall(r"^USER (\d+)", CONTAINERFILE, re.MULTILINE)[0])
ENTRYPOINT: str = re.findall(r'^ENTRYPOINT \["(.+)"\]', CONTAINERFILE, re.MULTILINE)[0]
AS_USER = ["setpriv", f"--reuid={USER}", f"--regid={USER}", f"--groups={USER}", "--no-new-privs", "--bounding-set=-all"]
ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LD_LIBRARY_PATH": "/usr/local/lib"}


class Mount(NamedTuple):
    source: Path
    target: str
    is_read_only: bool = True


class Image:
    def __init__(self, program: Path, name_server: str, folder: Path) -> None:
        self.root = folder / "root"
        for path in ("root/etc", "root/tmp", "root/proc", "root/dev", "local/bin"):
            (folder / path).mkdir(parents=True)
        copy_program(program, folder / "local/bin/conclave", folder / "local/lib")
        self.mounts = []
        for name in ("usr", "bin", "sbin", "lib", "lib64"):
            original = Path("/", name)
            if original.is_symlink():
                (self.root / name).symlink_to(original.readlink())
            elif original.exists():
                self.mounts.append(Mount(original, str(original)))
        self.mounts.append(Mount(folder / "local", "/usr/local"))
        (self.root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        (self.root / "etc/resolv.conf").write_text(
            f"search default.svc.cluster.local svc.cluster.local cluster.local\nnameserver {name_server}\n"
            "options ndots:5\n")

    def entrance(self, volumes: Sequence[Mount]) -> list[str]:
        """Start a command with these words to run it in a new container. Only the container sees its mounts."""
        root = str(self.root)
        steps = [["mount", "--bind", root, root]]
        for mount in (*self.mounts, *volumes):
            Path(root + mount.target).mkdir(parents=True, exist_ok=True)
            access = "ro" if mount.is_read_only else "rw"
            steps.append(["mount", "--bind", "-o", access, str(mount.source), root + mount.target])
        steps += [["mount", "-t", "proc", "proc", f"{root}/proc"], ["mount", "--rbind", "/dev", f"{root}/dev"],
                  ["mount", "-o", "remount,bind,ro", root], ["exec", "chroot", root]]
        script = "; ".join(map(shlex.join, steps)) + ' "$@"'
        return ["unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", script, "sh",
                *AS_USER, "--pdeathsig", "KILL"]


class Container(Server):
    """Returns when the command has started or ended. The thread that starts a container must outlive it."""

    def __init__(self, command: Sequence[str], host: Host, variables: Mapping[str, str], log: Path) -> None:
        super().__init__(["setpriv", "--pdeathsig", "KILL", *host.entrance, *command], log,
                         environment={**ENVIRONMENT, **variables})
        eventually(lambda: not self.is_running() or self.first_process(), 60, "a container starts")

    def is_running(self) -> bool:
        return self.process.poll() is None

    def first_process(self) -> int | None:
        """The host's id of process 1, once that is confined."""
        with contextlib.suppress(OSError, ValueError):
            pid = int(Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text())
            if f"\nUid:\t{USER}\t" in Path(f"/proc/{pid}/status").read_text():
                return pid
        return None

    def terminate(self, grace_seconds: float) -> None:
        """Sends SIGTERM, and SIGKILL after the grace period."""
        self._signal(signal.SIGTERM)
        try:
            self.process.wait(grace_seconds)
        except subprocess.TimeoutExpired:
            self._signal(signal.SIGKILL)
            self.process.wait()

    def _signal(self, number: signal.Signals) -> None:
        if self.is_running() and (pid := self.first_process()):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
