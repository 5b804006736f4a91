"""Write the tutorials' files into examples/, a folder for each page: `python -m tools.examples`."""

import re
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[1]
#: A file to save, or commands with their output.
BLOCK: Final = re.compile(
    r"(?:^Save as `(?P<file>[\w.]+)`:\n\n)?^```(?P<kind>python|console)\n(?P<text>.*?)^```$", re.MULTILINE | re.DOTALL
)
#: Their commands run on several machines.
NEED_HARDWARE: Final = ("raspberry_pi",)


def commands(text: str) -> list[str]:
    """Return the commands of a console block, without their output."""
    return [line[2:] for line in text.splitlines() if line.startswith("$ ")]


def example_files() -> dict[Path, str]:
    """Return the files of each tutorial that has any, with its commands as `run.sh`."""
    files: dict[Path, str] = {}
    for page in sorted((ROOT / "docs" / "tutorials").glob("*.md")):
        folder, blocks = ROOT / "examples" / page.stem, list(BLOCK.finditer(page.read_text(encoding="utf-8")))
        saved = {folder / block["file"]: block["text"] for block in blocks if block["file"]}
        if not saved or page.stem in NEED_HARDWARE:
            continue
        lines = [line for block in blocks if block["kind"] == "console" for line in commands(block["text"])]
        head = ["#!/bin/sh", f"# The commands of docs/tutorials/{page.name}. Written by `python -m tools.examples`."]
        files |= {**saved, folder / "run.sh": "\n".join([*head, "set -ex", 'cd "$(dirname "$0")"', *lines, ""])}
    return files


def main() -> None:
    """Write the files."""
    for path, text in example_files().items():
        path.parent.mkdir(exist_ok=True)
        path.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
