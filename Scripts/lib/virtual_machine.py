"""A virtual machine with Debian and systemd under qemu. It has no network device, and needs no KVM.

The machine's clock counts instructions, so a slow or busy processor of the host causes no timeouts in it.
"""

import hashlib
import os
import platform
import re
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

from debian_swift import find_mirror
from platform_checks import TOOLS, Failed, Skipped, output, require_tools, require_x86_linux, say

PACKAGES = "systemd-sysv,systemd-timesyncd,dbus,mount,passwd,iproute2,curl,python3"
# This kernel has the drivers for NVMe and ext4 built in, so it boots without its modules.
FETCH_KERNEL = """export APT_CONFIG="$MMDEBSTRAP_APT_CONFIG" && cd "$1/.." &&
apt-get download $(apt-cache depends linux-image-cloud-amd64 | sed -n 's/ *Depends: //p') &&
dpkg-deb --fsys-tarfile linux-image-*.deb | tar -xO --wildcards './boot/vmlinuz-*' >kernel && rm linux-image-*.deb"""
# The second serial port has only the output of the guest's program. stty waits until that output is sent.
GUEST_UNIT = """[Unit]
Wants=dbus.socket
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate
[Service]
ExecStart=sh -c 'exec >/dev/ttyS1 2>&1; mount /dev/nvme0n2 /mnt && cd /mnt && sh run; \
echo "exit code $?"; stty -echo <&1'
"""


def require_machine() -> None:
    require_x86_linux()
    if platform.freedesktop_os_release()["ID"] != "debian" or os.geteuid() != 0:
        raise Skipped("only root on Debian can make the image")
    require_tools("qemu-system-x86_64", "mmdebstrap", "mke2fs")


def make_disk(folder: Path, file: Path) -> None:
    output(["mke2fs", "-q", "-t", "ext4", "-d", folder, file, "2G"])


def system_image() -> Path:
    """The folder with the kernel and the disk. They have the host's release, so that the host's programs run there."""
    suite = platform.freedesktop_os_release()["VERSION_CODENAME"]
    recipe = hashlib.sha256(f"{PACKAGES}{FETCH_KERNEL}{GUEST_UNIT}".encode()).hexdigest()[:8]
    image = TOOLS / f"machine-{suite}-{recipe}"
    if image.exists():
        return image
    say(f"making an image of Debian in {image}")
    TOOLS.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=TOOLS) as directory:
        root = Path(directory, "image", "root")
        root.parent.mkdir()
        output(["mmdebstrap", "--variant=essential", f"--include={PACKAGES}", f"--customize-hook={FETCH_KERNEL}",
                "--skip=chroot/mount", suite, root, find_mirror()])
        (root / "etc/systemd/system/guest.service").write_text(GUEST_UNIT)
        make_disk(root, root.with_name("disk"))
        shutil.rmtree(root)
        root.parent.rename(image)
    return image


def copy_program(program: Path, target: Path, libraries: Path) -> None:
    """Copies a program, and the libraries of Swift and C++ that it needs."""
    shutil.copy(program, target)
    libraries.mkdir(exist_ok=True)
    for library in re.findall(r"=> (/.*(?:swift|libstdc).*) \(", output(["ldd", program])):
        shutil.copy(library, libraries)


def run_in_guest(folder: Path, command: list[str]) -> None:
    """Boots a fresh machine, and runs the command as root in a copy of `folder`. Shows its output."""
    image = system_image()
    (folder / "run").write_text(shlex.join(command))
    with tempfile.TemporaryDirectory(prefix="conclave-machine-") as directory:
        disk = Path(directory, "disk")
        console = Path(directory, "console")
        make_disk(folder, disk)
        qemu = [
            "qemu-system-x86_64", "-nodefaults", "-nic", "none", "-display", "none", "-no-reboot", "-snapshot",
            "-accel", "tcg", "-icount", "shift=0", "-cpu", "Nehalem", "-m", "2G",
            "-serial", f"file:{console}", "-serial", "stdio", "-kernel", str(image / "kernel"),
            "-append", "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1 mitigations=off "
                       "systemd.unit=guest.service systemd.mask=systemd-timesyncd.service",
            "-device", "nvme,serial=disks",
        ]
        for number, file in enumerate((image / "disk", disk)):
            qemu += ["-drive", f"file={file},format=raw,if=none,id=d{number}", "-device", f"nvme-ns,drive=d{number}"]
        last = ""
        with subprocess.Popen(qemu, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
                              errors="replace") as process:
            try:
                for line in process.stdout or ():
                    last = line.rstrip()
                    say(last)
            finally:
                process.kill()
        if last != "exit code 0":
            ending = console.read_text(errors="replace")[-2000:] if console.exists() else ""
            raise Failed(f"the guest's command did not succeed. The end of its console:\n{ending}")
