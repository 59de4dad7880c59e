"""What the rolling upgrades share: the programs of the last release, and a folder for their servers."""

import contextlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Mapping
from pathlib import Path

from cluster import ROOT, ToolMissing, check, require_tool, say

COMMITS = {"0.1.0": "24722d5", "0.2.0": "714f3e8", "0.3.0": "0a85742", "0.4.0": "c386541", "0.5.0": "50a9e24",
           "0.6.0": "54a15e4a", "0.7.0": "dc7995fe", "0.8.0": "7736440e", "0.9.0": "06e957c0",
           "0.10.0": "dd606c88"}
LAST_RELEASE = list(COMMITS)[-1]
SHOWN_LOGS, SHOWN_LINES = 6, 30


def sources() -> Path:
    """Extracts the last release from the repository's history, once."""
    commit = COMMITS[LAST_RELEASE]
    folder = Path(ROOT, ".build-check", f"release-{commit}")
    if not folder.exists():
        archive = subprocess.run(["git", "-C", ROOT, "archive", commit], capture_output=True, check=False)
        if archive.returncode != 0:
            raise ToolMissing(f"commit {commit}; fetch the whole history or pass --old")
        draft = folder.with_suffix(".draft")
        draft.mkdir(parents=True, exist_ok=True)
        subprocess.run(["tar", "-x", "-C", str(draft)], input=archive.stdout, check=True)
        draft.rename(folder)
    return folder


def build_release(product: str, own_folder: str | None = None, stand_ins: Mapping[str, str] | None = None) -> str:
    """Builds a product of the last release. The sources in `own_folder` come from this checkout instead.

    `stand_ins` has Swift code that replaces a folder within it, for what the release cannot compile.
    """
    folder = sources()
    if own_folder:
        shutil.rmtree(folder / own_folder)
        shutil.copytree(Path(ROOT, own_folder), folder / own_folder)
        for name, code in (stand_ins or {}).items():
            shutil.rmtree(folder / own_folder / name)
            (folder / own_folder / f"{name}.swift").write_text(code)
    say(f"building {product} with release {LAST_RELEASE}")
    command = [require_tool("swift"), "build", "-c", "release", "-debug-info-format", "none", "--product", product]
    done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True, check=False)
    check(done.returncode == 0, f"{product} does not build with release {LAST_RELEASE}:\n{done.stdout[-2000:]}")
    return str(folder / ".build" / "release" / product)


def sources_with(program: str, dependency: str) -> Path:
    """The sources of the last release, with this checkout's version of a program in Tests/Programs."""
    package = sources()
    folder = f"Tests/Programs/{program}"
    shutil.copytree(Path(ROOT, folder), package / folder, dirs_exist_ok=True)
    manifest = package / "Package.swift"
    if folder not in manifest.read_text():
        target = f'.executableTarget(name: "{program}", dependencies: ["{dependency}"], path: "{folder}")'
        manifest.write_text(f"{manifest.read_text()}package.targets.append({target})\n")
    return package


def build_program(package: Path, program: str, configuration: str, variables: dict[str, str]) -> str:
    """Builds in this checkout or in the sources of a release. The manifest also sees `variables`."""
    command = [require_tool("swift"), "build", "-c", configuration, "--product", program]
    if package != Path(ROOT):
        command += ["-debug-info-format", "none"]
    say(f"building in {package}: {' '.join(command)}")
    done = subprocess.run(command, cwd=package, env={**os.environ, **variables}, stdout=subprocess.PIPE, text=True,
                          check=False)
    check(done.returncode == 0, f"{program} does not build in {package}:\n{done.stdout[-2000:]}")
    return str(package / ".build" / configuration / program)


def show_logs(folder: Path) -> None:
    """Prints the end of the newest logs, because a machine of CI keeps only the output."""
    for log in sorted(folder.rglob("*.log"), key=lambda file: file.stat().st_mtime)[-SHOWN_LOGS:]:
        lines = log.read_text(errors="replace").splitlines()[-SHOWN_LINES:]
        say("\n".join([f"--- the end of {log.relative_to(folder)}", *lines]))


@contextlib.contextmanager
def work_folder(keep: bool) -> Iterator[Path]:
    """A temporary folder. It also stays after a failure, because it has the servers' logs."""
    folder = Path(tempfile.mkdtemp(prefix="conclave-release-"))
    try:
        yield folder
    except BaseException:
        keep = True
        show_logs(folder)
        raise
    finally:
        if keep:
            say(f"data kept in {folder}")
        else:
            shutil.rmtree(folder)
