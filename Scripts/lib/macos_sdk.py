"""A stand-in for Apple's SDK, with which the compiler for Linux checks code for macOS or iOS.

It consists of the C headers that Zig ships, the files in macos-sdk, and copies of the toolchain's own Swift modules
with another triple. If a common C name is missing, add it to Darwin.h or Darwin.swift in macos-sdk.
"""

import hashlib
import json
import re
import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from platform_checks import Command, Missing, output, write


class Platform(NamedTuple):
    # As in a manifest's conditions.
    name: str
    # The triple in a module's file is overwritten in place, so this must have the length of HOST.
    triple: str
    resource_folder: str
    # Zig ships the headers of macOS.
    absent_headers: tuple[str, ...] = ()


HOST = "x86_64-unknown-linux-gnu"
MACOS = Platform("macos", "arm64-apple-macosx15.0.0", "macosx")
IOS = Platform("ios", "arm64-apple-ios18.00.000", "iphoneos", ("libproc.h", "sys/proc_info.h", "sys/random.h"))
SWIFT_MODULES = [
    "Swift", "SwiftOnoneSupport", "_Concurrency", "_StringProcessing", "_RegexParser", "RegexBuilder", "_Builtin_float",
    "Synchronization", "Distributed", "Observation", "Dispatch", "Foundation", "FoundationEssentials",
    "FoundationInternationalization", "_FoundationCollections",
]
# `canImport` must not find these, but the toolchain's modules import them. They get new names of the same length.
HIDDEN = {"Glibc": "Xlibc", "FoundationEssentials": "XoundationEssentials"}
# The toolchain's modules import these C modules. Here, each has only the C library.
C_MODULES = ["SwiftXlibc", "CoreFoundation", "_FoundationCShims", "_FoundationICU", "Dispatch"]
STAND_INS = Path(__file__).with_name("macos-sdk")


def fingerprint(words: Command, files: Iterable[Path]) -> str:
    """Changes with each word, and with the name or content of each file."""
    contents = [(file, hashlib.sha256(file.read_bytes()).hexdigest()) for file in sorted(files) if file.is_file()]
    return hashlib.sha256(repr((words, contents)).encode()).hexdigest()


class SDK:
    def __init__(self, folder: Path, zig: Path, platform: Platform) -> None:
        """Makes the SDK in `folder`, unless it is up to date."""
        headers = zig / "ziglang/lib/libc/include/any-darwin-any"
        if not headers.is_dir():
            raise Missing(f"Zig's headers are not in {zig}; run Scripts/install-tools")
        information = output(["swiftc", "-print-target-info"])
        self._toolchain = Path(json.loads(information)["paths"]["runtimeResourcePath"])
        self._platform = platform
        self._module_triple = f"arm64-apple-{platform.name}"
        self._resources = folder / "resources"
        self._modules = folder / "modules"
        tools = self._toolchain.parents[1] / "bin"
        self.clang: Command = [tools / "clang", "-target", platform.triple, "--sysroot", folder / "root"]
        self.swift: Command = [
            tools / "swift-frontend", "-frontend", "-target", platform.triple, "-sdk", folder / "root",
            "-resource-dir", self._resources, "-I", self._modules, "-module-cache-path", folder / "cache",
            "-disable-objc-interop", "-diagnostic-style", "llvm", "-Xcc", "-fblocks",
            "-in-process-plugin-server-path", self._toolchain / "host/libSwiftInProcPluginServer.so",
            "-plugin-path", self._toolchain / "host/plugins",
        ]
        inputs = [Path(__file__), *STAND_INS.iterdir(), *headers.rglob("*")]
        self.fingerprint = fingerprint([information, folder], inputs)
        stamp = folder / self.fingerprint
        if not stamp.exists():
            shutil.rmtree(folder, ignore_errors=True)
            self._copy_headers(headers, folder / "root/usr/include")
            self._copy_swift_modules()
            self._compile_c_library()
            stamp.touch()

    def _copy_headers(self, headers: Path, include: Path) -> None:
        shutil.copytree(headers, include)
        for name in ["dispatch", "os"]:
            shutil.copytree(self._toolchain / name, include / name, dirs_exist_ok=True,
                            ignore=shutil.ignore_patterns("*.modulemap"))
        for name in self._platform.absent_headers:
            (include / name).unlink(missing_ok=True)
        shutil.copy(STAND_INS / "Darwin.h", include)
        shutil.copy(STAND_INS / "os_sync_wait_on_address.h", include / "os")
        # Swift hides this old type on macOS.
        types = include / "MacTypes.h"
        types.write_bytes(re.sub(rb"\bDuration\b", b"_Duration", types.read_bytes()))
        for name in C_MODULES:
            write(include / f"{name}.h", '#include "Darwin.h"\n')
        write(include / "CDispatch.h", '#include "Darwin.h"\n#include <dispatch/dispatch.h>\n')
        modules = {name: f"{name}.h" for name in ["Darwin", "CDispatch", *C_MODULES]} | {"MachO": "mach-o/dyld.h"}
        write(include / "module.modulemap",
              "".join(f'module {name} [system] {{ header "{file}" export * }}\n' for name, file in modules.items()))

    def _copy_swift_modules(self) -> None:
        shutil.copytree(self._toolchain / "shims", self._resources / "shims")
        shutil.copy(STAND_INS / "_SynchronizationShims.h", self._resources / "shims")
        (self._resources / "clang").symlink_to(self._toolchain / "clang")
        for name in SWIFT_MODULES:
            content = self._read_module(name, "swiftmodule")
            for old, new in HIDDEN.items():
                content = content.replace(old.encode(), new.encode())
            module = self._resources / self._platform.resource_folder / f"{HIDDEN.get(name, name)}.swiftmodule"
            file = module / f"{self._module_triple}.swiftmodule"
            file.parent.mkdir(parents=True)
            file.write_bytes(content)
        write(self._modules / f"Testing.swiftmodule/{self._module_triple}.swiftinterface",
              self._read_module("Testing", "swiftinterface").decode())

    def _read_module(self, name: str, suffix: str) -> bytes:
        """A module of the toolchain, with the platform's triple."""
        file = self._toolchain / f"linux/{name}.swiftmodule/{HOST}.{suffix}"
        if not file.is_file():
            raise Missing(f"{file} does not exist; use a toolchain from swift.org")
        return file.read_bytes().replace(HOST.encode(), self._platform.triple.encode())

    def _compile_c_library(self) -> None:
        hidden = self._modules / "Xlibc.swift"
        write(hidden, "@_exported import Darwin\n@_exported import SwiftXlibc\n")
        for source in [STAND_INS / "Darwin.swift", hidden]:
            output([*self.swift, "-emit-module", "-parse-as-library", "-module-name", source.stem, source,
                    "-disable-implicit-concurrency-module-import", "-disable-implicit-string-processing-module-import",
                    "-o", self._modules / f"{source.stem}.swiftmodule"])
