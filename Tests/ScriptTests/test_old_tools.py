"""Searches the README's scripts for features that macOS's Python 3.9 and bash 3.2 lack.

The lists are not complete. mypy cannot replace them, because it no longer knows Python 3.9.
"""

import ast
import re
import unittest
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# For each module that the scripts may import: the names and keyword arguments that it gained after 3.9.
NEW_IN_PYTHON = {
    "builtins": "aiter anext bit_count strict add_note ExceptionGroup BaseExceptionGroup EncodingWarning",
    "collections": "total",
    "collections.abc": "Buffer",
    "concurrent.futures": "max_tasks_per_child buffersize InterpreterPoolExecutor",
    "pathlib": "walk walk_up hardlink_to is_junction full_match from_uri case_sensitive follow_symlinks newline",
    "re": "NOFLAG PatternError",
    "subprocess": "pipesize process_group",
    "sys": "orig_argv stdlib_module_names exception",
    "time": "",
    "typing": "TypeAlias TypeGuard TypeIs ParamSpec Concatenate Self Never LiteralString Required NotRequired Unpack "
              "assert_never override",
    "xml.etree": "",
}
NEW_IN_BASH = [
    r"\b(mapfile|readarray|coproc|globstar|lastpipe|inherit_errexit|BASHPID|EPOCH\w+|SRANDOM)\b",
    r"\b(declare|local|typeset) -\w*[Aglnu]|\bwait -[nfp]|\[ (! )?-v ",
    r"\|&|&>>|;&|\s\{\w+\}[<>]",
    r"\$\{\w+(\[.\])?(\^|,|@\w|\[-|:\d+:-)",  # changes of case, transformations, negative indexes and lengths
]


def scripts() -> list[Path]:
    """The README's scripts, and the files of Scripts/lib that they name."""
    files = [ROOT / "Scripts/test", ROOT / "Scripts/cluster"]
    for file in files:
        named = {ROOT / name for name in re.findall(r"Scripts/lib/[\w-]+\.(?:py|sh)", file.read_text())}
        files += sorted(named.difference(files))
    return files


def new_python(text: str) -> Iterator[str]:
    try:
        tree = ast.parse(text, feature_version=(3, 9))
    except SyntaxError as error:
        yield str(error)
        return
    names = " ".join(NEW_IN_PYTHON.values()).split()
    for node in ast.walk(tree):
        if isinstance(node, (ast.Import, ast.ImportFrom)):
            modules = {getattr(node, "module", alias.name) for alias in node.names}
            yield from (f"add {module} to NEW_IN_PYTHON" for module in modules.difference(NEW_IN_PYTHON))
        if isinstance(node, ast.Name) and node.id in NEW_IN_PYTHON["builtins"].split():
            yield node.id
        field = {ast.Attribute: "attr", ast.keyword: "arg", ast.alias: "name"}.get(type(node))
        if field and getattr(node, field) in names:
            yield ast.unparse(node)
        types = getattr(node, "annotation", None) or getattr(node, "returns", None)
        if isinstance(node, ast.Call) and ast.unparse(node.func) in ("isinstance", "issubclass"):
            types = node.args[1]
        if types and "|" in ast.unparse(types):
            yield ast.unparse(types)


def new_bash(text: str) -> Iterator[str]:
    for line in text.splitlines():
        if not line.lstrip().startswith("#") and re.search("|".join(NEW_IN_BASH), line):
            yield line


class OldToolsTests(unittest.TestCase):
    def test_the_scripts_use_no_newer_feature(self) -> None:
        self.assertIn(ROOT / "Scripts/lib/suite_queue.py", scripts())
        for file in scripts():
            search = new_python if file.suffix == ".py" else new_bash
            self.assertEqual(list(search(file.read_text())), [], file)

    def test_newer_python_is_found(self) -> None:
        for text in ("f'{lost.total()}'", "zip(a, b, strict=True)", "def f(a: int | None): pass", "import tomllib",
                     "from typing import Self", "match a:\n case 1: pass", "isinstance(a, int | str)", "anext(a)"):
            self.assertTrue(list(new_python(text)), text)

    def test_newer_bash_is_found(self) -> None:
        for text in ("mapfile -t a", "local -A a", "a |& b", "echo ${a,,}", "echo ${a[-1]}", "[[ -v a ]]", "wait -n"):
            self.assertTrue(list(new_bash(text)), text)
