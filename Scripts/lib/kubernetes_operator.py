"""An operator's shell: a folder with the manifests and the secrets, and with `kubectl` and `conclave` in its path."""

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import CheckFailed, check, eventually
from kubernetes_nodes import Nodes
from platform_checks import ROOT

MANIFESTS = ("kubernetes.yaml", "kubernetes-repair.yaml")
# The manual's own timeouts are longer.
PATIENCE = 300


class Operator:
    def __init__(self, binary: Path, kubectl: Path, kubeconfig: Path, nodes: Nodes, folder: Path) -> None:
        self.password = os.urandom(16).hex()
        self._nodes = nodes
        self._folder = folder
        programs = folder / "bin"
        programs.mkdir(parents=True)
        self._environment = {"PATH": f"{programs}:{os.environ['PATH']}", "HOME": str(folder),
                             "KUBECONFIG": str(kubeconfig)}
        (programs / "conclave").symlink_to(binary)
        played = [sys.executable, "-B", str(Path(__file__).with_name("kubernetes_kubectl.py")), str(nodes.pods_folder)]
        (programs / "kubectl").write_text(f'#!/bin/sh\ncase $1 in exec | logs) exec {shlex.join(played)} "$@";; esac\n'
                                          f'exec {shlex.quote(str(kubectl))} "$@"\n')
        (programs / "kubectl").chmod(0o755)
        (folder / "password").write_text(self.password)
        (folder / "cluster-secret").write_text(os.urandom(16).hex())
        for name in MANIFESTS:
            shutil.copy(ROOT / "Demos/Deployment" / name, folder)

    def edit(self, pattern: str, replacement: str, file: str = MANIFESTS[0]) -> None:
        """Replaces the only match in a manifest."""
        text, count = re.subn(pattern, replacement, (self._folder / file).read_text())
        check(count == 1, f"{file} has {count} matches of {pattern}")
        (self._folder / file).write_text(text)

    def set_version(self, version: str) -> None:
        for file in MANIFESTS:
            self.edit(r"(image: \S+):\w+", rf"\1:{version}", file)

    def run(self, script: str, *, typed: str = "", code: int = 0) -> str:
        """Runs commands until one fails, and returns their output. The shell must exit with `code`."""
        with tempfile.TemporaryFile("w+") as given, tempfile.TemporaryFile("w+", errors="replace") as output:
            given.write(typed)
            given.seek(0)
            shell = subprocess.Popen(["sh", "-ec", script], cwd=self._folder, env=self._environment, stdin=given,
                                     stdout=output, stderr=subprocess.STDOUT, start_new_session=True)
            try:
                eventually(lambda: self._has_ended(shell), PATIENCE, "the commands end", pause=0.1)
                problem = None if shell.returncode == code else f"exit code {shell.returncode} instead of {code}"
            except CheckFailed as failure:
                problem = str(failure)
            finally:
                if shell.poll() is None:
                    with contextlib.suppress(ProcessLookupError):
                        os.killpg(shell.pid, signal.SIGKILL)
                    shell.wait()
            output.seek(0)
            printed = output.read()
        with (self._folder / "transcript").open("a") as transcript:
            transcript.write(f"$ {script.strip()}\n{printed}\n")
        check(problem is None, f"{problem}:\n{script.strip()}\nThe output:\n{printed}")
        return printed

    def _has_ended(self, shell: "subprocess.Popen[bytes]") -> bool:
        self._nodes.check_alive()
        return shell.poll() is not None
