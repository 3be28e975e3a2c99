"""The licences of all crates that are linked into the program, which belong into each package."""

import collections
import json
import pathlib
import re
import subprocess
import sys
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[1]
TEXT = re.compile(r"(licen[cs]e|copying|copyright|notice|unlicense)", re.IGNORECASE)
LINE = "=" * 80
OTHERS = """\
zonemq is licensed under the Apache License 2.0. It contains the following crates and libraries.

The Rust standard library: MIT OR Apache-2.0, copyright The Rust Project contributors.
The GNU C Library, only in programs that are linked statically: LGPL-2.1-or-later. The sources of
zonemq, with which you can link it to another version, are published with each release.
"""


def linked(metadata: dict[str, Any], program: str) -> list[dict[str, Any]]:
    """The crates that the program is linked with, except our own."""
    packages = {package["id"]: package for package in metadata["packages"]}
    nodes = {node["id"]: node for node in metadata["resolve"]["nodes"]}
    (start,) = (id for id, package in packages.items() if package["name"] == program)
    found, waiting = {start}, [start]
    while waiting:
        for dependency in nodes[waiting.pop()]["deps"]:
            is_linked = any(kind["kind"] is None for kind in dependency["dep_kinds"])
            if is_linked and dependency["pkg"] not in found:
                found.add(dependency["pkg"])
                waiting.append(dependency["pkg"])
    others = (packages[id] for id in found if packages[id]["source"])
    return sorted(others, key=lambda package: package["name"])


def third_party(program: str = "zonemq", target: str = "host-tuple") -> str:
    """One file with all licences, each text once."""
    command = ["cargo", "metadata", "--locked", "--format-version=1", "--filter-platform", target]
    metadata = json.loads(subprocess.check_output(command, cwd=ROOT))
    texts = collections.defaultdict(list)
    without = []
    for package in linked(metadata, program):
        name = f"{package['name']} {package['version']} ({package['license']})"
        folder = pathlib.Path(package["manifest_path"]).parent
        files = [file for file in folder.iterdir() if file.is_file() and TEXT.match(file.name)]
        for file in sorted(files):
            text = file.read_text(errors="replace")
            texts["\n".join(line.rstrip() for line in text.strip().splitlines())].append(name)
        if not files:
            authors = ", ".join(package["authors"]) or package["repository"] or "its contributors"
            without.append(f"{name}, copyright {authors}")
    parts = [OTHERS]
    for text, names in texts.items():
        parts.append("\n".join([LINE, *names, "", text, ""]))
    if without:
        told = "These crates name their licence, but contain no text of it:"
        parts.append("\n".join([LINE, told, "", *without, ""]))
    return "\n".join(parts)


if __name__ == "__main__":
    print(third_party(*sys.argv[1:]))
