"""Execute the examples of the guides on data, and compare what they print with the output that the pages show."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from edgetrain.deployment import process
from tests.helpers.cloud.copies import copy_deployment
from tests.helpers.cloud.shell import Shell
from tests.helpers.walkthroughs.page_reader import PATIENCE_SECONDS, Reader
from tools.examples import BLOCK

#: A number with decimals. Its last digits depend on the processor, whereas words and counts do not.
DECIMAL = r"\d+\.\d+(?:e-\d+)?"
#: No page shows the baselines, so the test saves their time.
REPLACEMENTS = {"edgetrain simulate ": "edgetrain simulate --no-baselines "}
#: Tests download no data sets.
DOWNLOAD = "edgetrain simulate --task clothes --dataset "


@pytest.fixture(scope="module")
def data_dir(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Start one cloud for all pages, in place of their own `up` and `down`, and yield its data directory."""
    folder = tmp_path_factory.mktemp("guides") / "cloud"
    copy_deployment(folder)
    try:
        Shell(folder).run("up", "--detach", "--no-web", "--port", "0")
        yield folder
    finally:
        process.stop(folder)


def find_shown_output(page: str) -> list[tuple[str, str]]:
    """Return each command of a page with each piece of its output, which ends at a line's end or at `…`."""
    shown = []
    for block in BLOCK.finditer(page):
        if block["kind"] != "console":
            continue
        for command, output in re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", block["text"], re.M):
            pieces = (piece.strip() for piece in re.split("[\n…]", output))
            shown += [(command, piece) for piece in pieces if piece]
    return shown


def is_printed(piece: str, output: str) -> bool:
    """Return whether the output has the piece: its words and counts exactly, and its decimals nearly."""
    pattern = f"({DECIMAL})".join(re.escape(text) for text in re.split(DECIMAL, piece))
    expected = pytest.approx([float(number) for number in re.findall(DECIMAL, piece)], rel=0.05, abs=0.02)
    return any([float(number) for number in found.groups()] == expected for found in re.finditer(pattern, output))


@pytest.mark.timeout(PATIENCE_SECONDS)
@pytest.mark.parametrize(
    "page",
    ["../data.md", "../tables.md", "../logs.md", "../forecasts.md", "../images.md", "../sound.md", "../datasets.md"],
)
def test_the_examples_print_what_the_page_shows(page: str, tmp_path: Path, data_dir: Path) -> None:
    reader = Reader.of(page, tmp_path, data_dir)
    printed = reader.follow(left_out=("edgetrain up ", "edgetrain down ", DOWNLOAD), instead=REPLACEMENTS)
    shown = [(command, piece) for command, piece in find_shown_output(reader.text) if not command.startswith(DOWNLOAD)]
    assert shown
    for command, piece in shown:
        assert is_printed(piece, printed[command]), f"{command}\ndoes not print: {piece}\n{printed[command]}"


def test_only_the_last_digits_may_differ() -> None:
    piece = "accuracy is 89.4 % on 142 examples"
    assert is_printed(piece, "Its accuracy is 90.1 % on 142 examples.")
    assert not is_printed(piece, "Its accuracy is 52.1 % on 142 examples.")
    assert not is_printed(piece, "Its accuracy is 89.4 % on 143 examples.")
