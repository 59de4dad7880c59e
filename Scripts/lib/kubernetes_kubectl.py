"""Plays `kubectl exec` and `kubectl logs`, which need a real kubelet. The first argument is the folder of the pods."""

import argparse
import os
import sys
from pathlib import Path

from kubernetes_container import AS_USER, ENVIRONMENT


def execute(pod: Path, command: list[str], passes_input: bool) -> None:
    try:
        pid = (pod / "pid").read_text()
    except FileNotFoundError:
        sys.exit(f"error: the pod {pod.name} has no running container")
    if not passes_input:
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    entrance = ["nsenter", "--target", pid, "--net", "--mount", "--pid", "--root", "--wd", *AS_USER]
    os.execvpe("nsenter", [*entrance, *command], ENVIRONMENT)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pods", type=Path)
    subcommands = parser.add_subparsers(dest="subcommand", required=True)
    logs = subcommands.add_parser("logs")
    logs.add_argument("pod")
    logs.add_argument("--previous", action="store_true")
    run = subcommands.add_parser("exec")
    run.add_argument("-i", "--stdin", action="store_true")
    run.add_argument("-t", "--tty", action="store_true", help="ignored, as by kubectl without a terminal")
    run.add_argument("pod")
    run.add_argument("command", nargs="+")
    options = parser.parse_args()
    pod = options.pods / options.pod
    if options.subcommand == "exec":
        execute(pod, options.command, options.stdin)
    else:
        sys.stdout.write((pod / ("previous" if options.previous else "log")).read_text())


if __name__ == "__main__":
    main()
