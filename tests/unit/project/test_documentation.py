"""The documentation matches the project: commands can be parsed, links are valid, and help is complete."""

import configparser
import json
import os
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from tests.helpers.cli.parsing import ROOT_COMMAND, Line, calls, complaints
from tests.helpers.project import ROOT, tracked_files
from tools import commands as commands_page
from tools.examples import example_files

PAGES = [path for path in tracked_files() if path.suffix == ".md"]
NOTEBOOKS = [path for path in tracked_files() if path.suffix == ".ipynb"]
SOURCES = [
    path
    for path in tracked_files()
    if path.suffix in {".py", ".ts", ".html"} and not {"tests", "node_modules"} & set(path.parts)
]
FENCE = re.compile(r"^( *)```(\w*)\n(.*?)^ *```$", re.M | re.S)


# --- command lines


def lines_of_page(where: str, text: str) -> Iterator[Line]:
    for _, kind, block in FENCE.findall(text):
        if kind in {"", "sh", "bash", "console"}:
            yield from (Line(where, line.strip().removeprefix("$ "), True) for line in block.splitlines())
    prose = FENCE.sub("", text)
    yield from (Line(where, line.strip(), True) for line in re.findall(r"^ {4}(?=edgetrain )(.*)$", prose, re.M))
    yield from (Line(where, line, False) for line in re.findall(r"`(edgetrain [^`]+)`", prose))


@pytest.fixture(autouse=True)
def _no_settings(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("EDGETRAIN_CLOUD", "EDGETRAIN_DATA_DIR"):
        monkeypatch.delenv(name, raising=False)


def test_commands_in_pages_parse() -> None:
    lines = [line for path in PAGES for line in lines_of_page(str(path), (ROOT / path).read_text())]
    assert len([words for line in lines for words in calls(line.text)]) > 300
    assert complaints(iter(lines)) == []


def test_commands_in_notebooks_parse() -> None:
    for path in NOTEBOOKS:
        cells = json.loads((ROOT / path).read_text())["cells"]
        assert complaints(line for cell in cells for line in lines_of_page(str(path), "".join(cell["source"]))) == []


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("edgetrain federate --task digits --clients 8", "--clients"),
        ("echo x | edgetrain feedback list TASK", "unexpected"),
        ('(eval "$(edgetrain envv)"; python look.py)', "no such command: envv"),
        ("edgetrain data import", "Missing"),
        ("edgetrain demo --stay", "--stay"),
        ("edgetrain demo sea", "no such command: sea"),
    ],
)
def test_a_command_that_does_not_parse_is_found(line: str, expected: str) -> None:
    (found,) = complaints(iter([Line("page.md", line, True)]))
    assert expected in found


# --- help


def test_every_command_and_option_has_help() -> None:
    without = [
        " ".join([*path, *getattr(item, "opts", [])])
        for path, command in commands_page.commands(ROOT_COMMAND)
        for item in [command, *command.params]
        if not (item.help or "").strip()
    ]
    assert without == []


def test_the_page_of_commands_is_current() -> None:
    assert commands_page.PAGE.read_text() == commands_page.page(), "write it again: make generate"


# --- wording

#: Names keep the word: anything in backticks, an option and a header.
NAME = re.compile(r"`[^`\n]*`|--pictures|X-Picture-Id")
IMAGE = re.compile(r"\bpictures?\b", re.I)
#: The keys of OpenAPI and JSON Schema that hold prose. A `title` is made from a field's name.
PROSE_KEYS = {"description", "summary", "message"}
#: Texts of the built-in detectors. A stored program has the checksum of its task's source,
#: so these are not edited for a word.
IN_SOURCES_OF_TASKS = re.compile(
    "Pictures of any size, scaled to|a camera has few pictures|a few dozen validation pictures"
)
REFERENCES = [
    "docs/openapi.json",
    "docs/reference/commands.md",
    "docs/reference/python.md",
    *(f"docs/reference/{path.name}" for path in sorted((ROOT / "docs/reference").glob("*.schema.json"))),
]


def prose_of_json(value: Any, key: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for name, item in value.items():
            yield from prose_of_json(item, name)
    elif isinstance(value, list):
        for item in value:
            yield from prose_of_json(item)
    elif isinstance(value, str) and key in PROSE_KEYS:
        yield value


def lines_with_image(name: str, text: str) -> list[str]:
    prose = "\n".join(prose_of_json(json.loads(text))) if name.endswith(".json") else FENCE.sub("", text)
    return [line for line in prose.splitlines() if IMAGE.search(IN_SOURCES_OF_TASKS.sub("", NAME.sub("", line)))]


def test_the_generated_references_say_image_and_not_image() -> None:
    found = [(name, line) for name in REFERENCES for line in lines_with_image(name, (ROOT / name).read_text())]
    assert found == []


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        (
            "a.md",
            "| `--pictures DIR` | Pictures to read. |\n`images` are images.",
            ["| `--pictures DIR` | Pictures to read. |"],
        ),
        ("a.md", "The X-Picture-Id, or picture_type.\n```python\npictures: str\n```", []),
        ("a.json", '{"picture": [{"title": "Picture", "description": "A picture."}]}', ["A picture."]),
    ],
)
def test_the_word_is_found_in_prose_and_not_in_names(name: str, text: str, expected: list[str]) -> None:
    assert lines_with_image(name, text) == expected


# --- tables

MANUAL = [path for path in PAGES if str(path.parent) in {"docs", "docs/tutorials"}]


def test_every_table_of_the_manual_has_a_header() -> None:
    assert [path for path in MANUAL if re.search(r"^[| ]+\n\| -", (ROOT / path).read_text(), re.M)] == []


def test_a_deviation_has_a_column_of_its_own() -> None:
    assert [path for path in MANUAL if re.search(r"^\|.*\d[ %]*±", (ROOT / path).read_text(), re.M)] == []


# --- links


@cache
def anchors(text: str) -> set[str]:
    """Return the anchors that GitHub generates for a page's headings."""
    found: dict[str, int] = {}
    for heading in re.findall(r"^#+ +(.+?) *$", FENCE.sub("", text), re.M):
        plain = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", heading).lower()
        name = re.sub(r"[^\w\- ]", "", plain).replace(" ", "-")
        found[name] = found.get(name, -1) + 1
    return {name if not number else f"{name}-{number}" for name, last in found.items() for number in range(last + 1)}


def links() -> Iterator[tuple[Path, str]]:
    for path in [*PAGES, *NOTEBOOKS]:
        text = (ROOT / path).read_text()
        if path.suffix == ".ipynb":
            text = "\n\n".join("".join(cell["source"]) for cell in json.loads(text)["cells"])
        prose = re.sub(r"`[^`\n]*`", "", FENCE.sub("", text))
        yield from ((path, target) for target in re.findall(r"\]\(([^)\s]+)\)", prose))


def test_links_lead_somewhere() -> None:
    broken = []
    for path, target in links():
        if re.match(r"[a-z]+:", target):
            continue
        name, _, anchor = target.partition("#")
        file = ROOT / path.parent / name if name else ROOT / path
        if not file.exists() or (anchor and anchor not in anchors(file.read_text())):
            broken.append(f"{path}: {target}")
    assert broken == []


def test_every_page_can_be_reached_from_the_readme() -> None:
    targets: dict[Path, set[Path]] = {}
    for path, target in links():
        if name := target.partition("#")[0]:
            targets.setdefault(path, set()).add(Path(os.path.normpath(path.parent / name)))
    reached = {Path("README.md")}
    ahead = [Path("README.md")]
    while ahead:
        new = targets.get(ahead.pop(), set()) - reached
        reached |= new
        ahead += new
    assert {*PAGES, *NOTEBOOKS} - reached == set()


def test_pages_that_the_code_names_exist() -> None:
    missing = [
        f"{path}: {name}"
        for path in SOURCES
        for name in re.findall(r"(?<![\w/.-])docs/[\w/-]+\.(?:md|json|png)", (ROOT / path).read_text())
        if not (ROOT / name).exists()
    ]
    assert missing == []


def test_the_examples_are_the_tutorials_files() -> None:
    files = example_files()
    assert len(files) > 10
    assert [path for path, text in files.items() if path.read_text() != text] == [], "run: make generate"


def test_the_architecture_has_the_order_of_the_import_rules() -> None:
    rules = configparser.ConfigParser()
    rules.read(ROOT / ".importlinter")
    layers = [line.split(" | ") for line in rules["importlinter:contract:layers"]["layers"].strip().splitlines()]
    # The parts of `migrations` lie between the layers, and the page describes them below its table.
    packages = [name for layer in layers[1:-1] for name in layer if not name.startswith("migrations.")]
    page = (ROOT / "docs" / "architecture.md").read_text()
    assert re.findall(r"^\| `(\w+)/` \|", page, re.MULTILINE) == packages
    assert len(packages) == 25
    drawn = re.findall(r'<text class="t"[^>]*>(\w+)<', (ROOT / "docs/images/packages.svg").read_text())
    assert sorted(drawn) == sorted(packages)


def test_each_difference_from_aws_has_a_state_and_names_tests_that_exist() -> None:
    page = (ROOT / "localcloud/docs/differences.md").read_text()
    files = (file for folder in ("tests", "localcloud/tests") for file in (ROOT / folder).rglob("test_*.py"))
    defined = {name for file in files for name in re.findall(r"def (test_\w+)", file.read_text())}
    assert set(re.findall(r"`(test_\w+)`", page)) - defined == set()
    rows = re.findall(r"^\| (?!on AWS|---).*", page, re.MULTILINE)
    answered = r"\*\*(Enforced|Tested)\*\*.*`(test_|make )|\*\*Harmless\*\*: |\*\*Open\*\*"
    assert rows
    assert [row for row in rows if not re.search(answered, row)] == []


def test_no_row_of_a_table_has_lost_an_end() -> None:
    lines = [line.strip() for path in PAGES for line in FENCE.sub("", (ROOT / path).read_text()).splitlines()]
    assert [line for line in lines if line.startswith("|") != line.endswith("|")] == []
