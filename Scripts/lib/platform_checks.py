"""The options, verdicts and exit codes that the checks in Scripts/platforms share."""

import argparse
import os
import platform
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NoReturn

ROOT = Path(__file__).resolve().parents[2]
TOOLS = ROOT / ".build-tools"
Command = Sequence[str | Path]


class Failed(Exception):
    """The check has found an error."""


class Skipped(Exception):
    """This machine cannot run the check."""


class Missing(Exception):
    """This machine could run the check, but lacks a tool."""


def absolute(text: str) -> Path:
    return Path(text).resolve()


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def package_folder(text: str) -> Path:
    if not Path(text, "Package.swift").is_file():
        raise argparse.ArgumentTypeError(f"{text} has no Package.swift")
    return absolute(text)


def arguments(description: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog="Exit codes: 0 passed, 1 failed, 2 wrong options, 3 could not run.")
    parser.add_argument("--package", type=package_folder, default=ROOT, metavar="FOLDER",
                        help="the checkout to check (default: this one)")
    parser.add_argument("-j", "--jobs", type=positive, default=os.cpu_count() or 1, metavar="N",
                        help="processes at a time (default: one for each processor)")
    return parser


def say(text: str) -> None:
    """Prints with one write, so that the lines of two threads do not mix."""
    sys.stdout.write(text + "\n")
    sys.stdout.flush()


def write(file: Path, text: str) -> None:
    """Keeps the time of a file that has this text already, so that builds stay incremental."""
    file.parent.mkdir(parents=True, exist_ok=True)
    if not file.exists() or file.read_bytes() != text.encode():
        file.write_bytes(text.encode())


def output(command: Command, folder: Path | None = None, seconds: float | None = None) -> str:
    """Returns the standard output of a command that must succeed."""
    return subprocess.run(command, cwd=folder, timeout=seconds, stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, errors="replace", check=True).stdout


def whole_modules() -> list[str]:
    """The options of `swift build` for the fastest debug build."""
    script = 'source "$0" && echo "${whole_modules[@]}"'
    return output(["bash", "-c", script, Path(__file__).with_name("whole-modules.sh")]).split()


def builds(command: Command) -> bool:
    """Runs a build and shows its output, without the remark about whole modules."""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace") as process:
        for line in process.stdout or ():
            if not line.startswith("remark: Incremental compilation has been disabled"):
                say(line.rstrip())
    return process.returncode == 0


def require_x86_linux() -> None:
    if (platform.system(), platform.machine()) != ("Linux", "x86_64"):
        raise Skipped(f"it needs Linux on x86_64, and this machine runs {platform.system()} on {platform.machine()}")


def require_tools(*names: str) -> None:
    for name in names:
        if not shutil.which(name):
            raise Missing(f"{name} is not installed")


def run_check(name: str, check: Callable[[], str]) -> NoReturn:
    """Prints the verdict and exits. `check` returns what has passed."""
    # This variable would remove targets from the manifest.
    os.environ.pop("CONCLAVE_TEST_AREA", None)
    try:
        say(f"{name}: ok: {check()}")
        sys.exit(0)
    except (Skipped, Missing) as reason:
        say(f"{'skipped' if isinstance(reason, Skipped) else 'missing'}: {name}: {reason}")
        sys.exit(3)
    except Failed as reason:
        say(f"{name}: FAILED: {reason}")
    except subprocess.CalledProcessError as error:
        say(f"{error.stderr or ''}{name}: FAILED: {shlex.join(map(str, error.cmd))} ended with code {error.returncode}")
    except KeyboardInterrupt:
        sys.exit(130)
    sys.exit(1)
