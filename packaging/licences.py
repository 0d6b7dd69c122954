"""Writes the licences of everything that is linked into the program: their texts have to go wherever it goes.

usage: licences.py [PACKAGE TARGET]     by default the program, for Linux on $MACHINE
"""

import json
import os
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from typing import Any

# How such files begin, and how deep they lie: C code inside a crate has its own.
NAMES = ("license", "licence", "copying", "notice", "copyright", "unlicense")
DEPTH = 3


def linked(metadata: dict[str, Any], name: str) -> list[dict[str, Any]]:
    """The packages that the program is made of: neither tools of its build nor what only tests use."""
    nodes = {node["id"]: node for node in metadata["resolve"]["nodes"]}
    root = next(package["id"] for package in metadata["packages"] if package["name"] == name)
    seen, waiting = {root}, [root]
    while waiting:
        for dependency in nodes[waiting.pop()]["deps"]:
            is_linked = any(kind["kind"] is None for kind in dependency["dep_kinds"])
            if is_linked and dependency["pkg"] not in seen:
                seen.add(dependency["pkg"])
                waiting.append(dependency["pkg"])
    packages = [package for package in metadata["packages"] if package["id"] in seen - {root}]
    return sorted(packages, key=lambda package: (package["name"], package["version"]))


def texts(folder: Path) -> list[str]:
    """The licence files of a package."""
    files = [path for depth in range(DEPTH) for path in folder.glob("*/" * depth + "*") if path.is_file()]
    named = [path for path in files if path.suffix not in (".rs", ".c", ".h") and path.name.lower().startswith(NAMES)]
    return [path.read_text(errors="replace").strip() for path in sorted(named)]


def main() -> None:
    root, target = sys.argv[1:] or ("kafkarium", f"{os.environ['MACHINE']}-unknown-linux-gnu")
    command = [os.environ.get("CARGO", "cargo"), "metadata", "--locked", "--format-version=1", f"--filter-platform={target}"]
    packages = linked(json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout), root)
    print("kafkarium is made with these packages, under the licences they name:\n")
    # Many have the same text, but for its line breaks.
    users: dict[str, list[str]] = defaultdict(list)
    wording: dict[str, str] = {}
    for package in packages:
        name = f"{package['name']} {package['version']}"
        print(f"  {name}: {package['license'] or 'see below'}")
        for text in texts(Path(package["manifest_path"]).parent):
            key = " ".join(text.split())
            wording.setdefault(key, text)
            if name not in users[key]:
                users[key].append(name)
    for key, names in users.items():
        print(f"\n{'-' * 80}\n{', '.join(names)}\n\n{wording[key]}")


if __name__ == "__main__":
    main()
