"""Write the tutorials' files into examples/, a folder for each tutorial."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[1]
#: A file to save, or commands with their output.
BLOCK: Final = re.compile(
    r"(?:^Save as `(?P<file>[\w.]+)`:\n\n)?^```(?P<kind>python|console)\n(?P<text>.*?)^```$", re.MULTILINE | re.DOTALL
)
#: A heading, or a block of code, in which `#` begins a comment.
HEADING: Final = re.compile(r"^```.*?^```$|^(?P<level>#+) (?P<title>[^\n]+)$", re.MULTILINE | re.DOTALL)
#: Their commands run on several machines.
NEED_HARDWARE: Final = ("raspberry_pi",)
#: The pages with several tutorials: the folder of each, and its heading. Other pages have one folder with their name.
SECTIONS: Final = {
    "fine_tuning": {"fine_tuning": "Classify photographs", "lora": "Adapt a network with LoRA"},
    "photographs": {"the_loop": "Learn from a device's mistakes"},
    "your_own_strategy": {"your_own_strategy": "A rule for the server", "scaffold": "SCAFFOLD: a client side"},
}


def section_of(text: str, title: str | None) -> str:
    """Return the section of a page that has the heading `title`, with its subsections; for None, the whole page."""
    if title is None:
        return text
    headings = [found for found in HEADING.finditer(text) if found["level"]]
    matching = [found for found in headings if found["title"] == title]
    if len(matching) != 1:
        raise ValueError(f"expected one heading {title!r} among {[found['title'] for found in headings]}")
    start = matching[0].start()
    level = len(matching[0]["level"])
    ends = (found.start() for found in headings if found.start() > start and len(found["level"]) <= level)
    return text[start : next(ends, None)]


def commands(text: str) -> list[str]:
    """Return the commands of a console block, without their output."""
    return [line[2:] for line in text.splitlines() if line.startswith("$ ")]


def example_files() -> dict[Path, str]:
    """Return the files of each tutorial that has any, with its commands as `run.sh`."""
    files: dict[Path, str] = {}
    for page in sorted((ROOT / "docs" / "tutorials").glob("*.md")):
        parts: Mapping[str, str | None] = SECTIONS.get(page.stem) or {page.stem: None}
        for name, title in parts.items():
            folder = ROOT / "examples" / name
            blocks = list(BLOCK.finditer(section_of(page.read_text(encoding="utf-8"), title)))
            saved = {folder / block["file"]: block["text"] for block in blocks if block["file"]}
            if not saved or name in NEED_HARDWARE:
                continue
            lines = [line for block in blocks if block["kind"] == "console" for line in commands(block["text"])]
            origin = f"# The commands of docs/tutorials/{page.name}. Written by `make generate`."
            script = ["#!/bin/sh", origin, "set -ex", 'cd "$(dirname "$0")"', *lines, ""]
            files |= {**saved, folder / "run.sh": "\n".join(script)}
    return files


def write() -> None:
    """Write the files."""
    for path, text in example_files().items():
        path.parent.mkdir(exist_ok=True)
        path.write_text(text, encoding="utf-8")
