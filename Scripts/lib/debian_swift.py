"""The Swift of Debian unstable, with its libraries for arm64 and qemu, unpacked into a folder.

Nothing is installed on the machine. Commands run in a user namespace, with that folder as their root directory.
"""

import argparse
import fcntl
import re
import shutil
import subprocess
from pathlib import Path

from platform_checks import (
    TOOLS,
    Command,
    Failed,
    Missing,
    Skipped,
    absolute,
    output,
    require_tools,
    require_x86_linux,
    say,
    write,
)

SUITE = "sid"
KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
# These go to the root directory, with all that they depend on.
PACKAGES = ["swiftlang", "swiftlang-dev", "libc6-dev", "libstdc++-15-dev", "bash", "coreutils", "dash", "git"]
# These go to /arm, without their dependencies.
ARM_PACKAGES = [
    "qemu-user", "linux-libc-dev", "swiftlang:arm64", "libswiftlang:arm64", "libc6:arm64", "libc6-dev:arm64",
    "libgcc-s1:arm64", "libgcc-15-dev:arm64", "libstdc++6:arm64", "libstdc++-15-dev:arm64", "libatomic1:arm64",
]
NEW_NAMESPACES = ["unshare", "--user", "--map-root-user", "--mount"]


def add_debian_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--debian", type=absolute, default=str(TOOLS / "debian"), metavar="FOLDER",
                        help="where Debian's Swift is; the first run downloads 1.3 GB (default: .build-tools/debian)")


def find_mirror() -> str:
    """The address from which this machine gets Debian's packages."""
    if not shutil.which("apt-get") or not KEYRING.exists():
        raise Skipped("this machine has no apt-get with Debian's keys")
    sources = output(["apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI)"]).split()
    # apt knows the label only after an update.
    mirrors = output(["apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian"]).split()
    mirrors += [source for source in sources if source.endswith("/debian/")]
    if not mirrors:
        raise Skipped("this machine has no mirror of Debian among the sources of apt")
    return mirrors[0]


def download(apt: Path, what: str, packages: list[str], lone_packages: list[str]) -> None:
    """Puts `packages` with their dependencies into apt/cache/archives, and `lone_packages` into apt/lone.

    Uses its own lists and cache, so the machine's apt does not learn of Debian unstable.
    """
    write(apt / "sources.list", f"deb [signed-by={KEYRING}] {find_mirror()} {SUITE} main\n")
    say(f"downloading {what} to {apt.parent}")
    for name in ["lists/partial", "cache/archives/partial", "empty", "lone"]:
        (apt / name).mkdir(parents=True, exist_ok=True)
    write(apt / "status", "")
    write(apt / "conf", f"""
        Dir::Etc::sourcelist "{apt}/sources.list";
        Dir::Etc::sourceparts "{apt}/empty";
        Dir::Cache "{apt}/cache";
        Dir::State::lists "{apt}/lists";
        Dir::State::status "{apt}/status";
        APT::Architectures {{ "amd64"; "arm64"; }};
    """)
    for words in [["update", "--error-on=any"],
                  ["install", "--yes", "--download-only", "--no-install-recommends", *packages],
                  ["download", *lone_packages]]:
        if subprocess.run(["apt-get", "-qq", "-c", apt / "conf", *words], cwd=apt / "lone").returncode:
            raise Missing(f"cannot download {what}, because apt-get {words[0]} failed")


def unpack(archives: Path, folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    script = 'dpkg-deb --fsys-tarfile "$0" | tar -x --keep-directory-symlink --no-same-owner'
    for archive in sorted(archives.glob("*.deb")):
        output(["bash", "-o", "pipefail", "-c", script, archive], folder)


class DebianSwift:
    def __init__(self, folder: Path) -> None:
        """Downloads and unpacks the packages, unless `folder` has them."""
        require_x86_linux()
        require_tools("unshare", "mount")
        if subprocess.run([*NEW_NAMESPACES, "true"], capture_output=True).returncode:
            raise Skipped("this machine does not permit user namespaces")
        self.root = folder / SUITE
        folder.mkdir(parents=True, exist_ok=True)
        with (folder / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (folder / "extracted").exists():
                self._install(folder / "apt")
                (folder / "extracted").touch()
            # A test that imports Foundation links this library, which Debian leaves out. It has only attachments,
            # which no test uses, so an empty archive stands in.
            for system in [self.root, self.root / "arm"]:
                write(system / "usr/libexec/swift/lib/swift/linux/lib_Testing_Foundation.a", "!<arch>\n")

    def _install(self, apt: Path) -> None:
        download(apt, "Debian's Swift", PACKAGES, ARM_PACKAGES)
        unpack(apt / "cache/archives", self.root)
        unpack(apt / "lone", self.root / "arm")
        if not (self.root / "arm/lib").exists():
            (self.root / "arm/lib").symlink_to("usr/lib")
        write(self.root / "etc/passwd", "root:x:0:0::/root:/bin/bash\n")
        shutil.rmtree(apt)

    def prefix(self, folder: Path, wrapper: Command = ()) -> Command:
        """Put before a command, runs it in `folder`. The command may begin with variables, as NAME=VALUE.

        `wrapper` runs in the new namespaces before the root directory changes.
        """
        return [*NEW_NAMESPACES, *wrapper, "bash", Path(__file__).with_name("enter-root.sh"), self.root, folder]

    def require_tools_version(self, package: Path) -> str:
        """Returns the version of this Swift, if it is the oldest one that the manifest permits."""
        banner = output([*self.prefix(package), "swiftc", "--version"])
        return matching_version(banner, (package / "Package.swift").read_text())


def matching_version(banner: str, manifest: str) -> str:
    promised = re.match(r"// swift-tools-version: ?(\d+\.\d+)", manifest)
    if not promised:
        raise Failed("Package.swift does not begin with a tools version")
    found = re.search(r"Swift version ((\d+\.\d+)\S*)", banner)
    if not found or found[2] != promised[1]:
        raise Missing(f"the manifest promises Swift {promised[1]}, but Debian's is {found[1] if found else 'unknown'}")
    return found[1]
