"""The targets of a package, with the compiler options that its manifest gives them."""

import json
import re
from pathlib import Path
from typing import Any, NamedTuple

from platform_checks import Failed, output

FLAGS = {
    "define": "-D",
    "enableUpcomingFeature": "-enable-upcoming-feature",
    "enableExperimentalFeature": "-enable-experimental-feature",
    "swiftLanguageMode": "-swift-version",
}


class Target(NamedTuple):
    name: str
    folder: Path
    sources: list[Path]
    dependencies: list[str]
    is_c: bool
    is_test: bool
    options: list[str]


def options_of(setting: dict[str, Any], platform: str) -> list[str]:
    """The compiler options for one setting in a debug build."""
    condition = setting.get("condition", {})
    platforms = condition.get("platformNames") or [platform]
    if setting["tool"] == "linker" or condition.get("config") == "release" or platform not in platforms:
        return []
    [(kind, values)] = setting["kind"].items()
    if kind == "unsafeFlags":
        return [flag for flag in values["_0"] if flag != "-Xfrontend"]
    if kind not in FLAGS:
        raise Failed(f"the manifest has the unknown setting {kind}. Add it to Scripts/lib/package_targets.py.")
    return [FLAGS[kind], values["_0"]]


def read_targets(package: Path, scratch: Path, platform: str) -> dict[str, Target]:
    command = ["swift", "package", "--scratch-path", str(scratch)]
    manifest = json.loads(output([*command, "dump-package"], package))
    settings = {target["name"]: target["settings"] for target in manifest["targets"]}
    language_mode = max(manifest["swiftLanguageVersions"] or ["6"])
    targets = {}
    for target in json.loads(output([*command, "describe", "--type", "json"], package))["targets"]:
        name = target["name"]
        folder = package / target["path"]
        is_c = target["module_type"] == "ClangTarget"
        options = ["-DDEBUG", "-DSWIFT_PACKAGE"]
        if not is_c:
            options += ["-swift-version", language_mode, "-package-name", manifest["name"], "-enable-testing"]
            if all(Path(source).name != "main.swift" for source in target["sources"]):
                options.append("-parse-as-library")
        options += [word for setting in settings[name] for word in options_of(setting, platform)]
        targets[name] = Target(name, folder, [folder / source for source in target["sources"]],
                               target.get("target_dependencies", []), is_c, target["type"] == "test", options)
    return targets


def package_name(build: Path) -> str:
    """That of a finished build. SwiftPM takes it from the name of the checkout's folder."""
    found = re.search(r'"-package-name",\s*"([^"]+)"', (build / "description.json").read_text())
    if not found:
        raise Failed(f"{build}/description.json names no package")
    return found[1]


def with_dependencies(names: list[str], targets: dict[str, Target]) -> list[Target]:
    """These targets and all that they need, sorted by name."""
    needed = set()
    waiting = list(names)
    while waiting:
        name = waiting.pop()
        if name not in needed:
            needed.add(name)
            waiting += targets[name].dependencies
    return [targets[name] for name in sorted(needed)]
