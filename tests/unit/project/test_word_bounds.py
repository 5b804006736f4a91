"""Every hand-written page counts towards a bound, so that the manual cannot grow by moving text elsewhere."""

import re
from pathlib import Path

import pytest

from tests.helpers.project import ROOT, tracked_files

OTHER_PAGES = "all other pages"
#: A page, or the folders that pages are directly in -> their words as `wc -w` counts them. Lower a bound when they shrink.
MAX_WORDS = {
    ("README.md",): 1_257,
    ("CONTRIBUTING.md",): 1_200,
    ("docs", "docs/tutorials"): 52_700,
    ("docs/adr",): 28_550,
    ("docs/reference",): 35_700,
    ("docs/contributing",): 4_500,
    ("benchmarks",): 7_400,
    ("CHANGELOG.md",): 1_350,
    (OTHER_PAGES,): 10_200,
}
GENERATED_PAGES = {Path("docs/reference/commands.md"), Path("docs/reference/python.md")}
GENERATED_TABLE = re.compile(r"<!-- ([^\n]+):begin -->.*?<!-- \1:end -->", re.DOTALL)
#: Their generated tables are for look-up, and grow with the code. In a guide, a reader passes through them, so they count.
FOR_LOOK_UP = {Path("docs/reference"), Path("benchmarks")}


def find_group(page: Path) -> tuple[str, ...]:
    for group in MAX_WORDS:
        if page.as_posix() in group or page.parent.as_posix() in group:
            return group
    return (OTHER_PAGES,)


def count_words(page: Path, text: str) -> int:
    if page.parent in FOR_LOOK_UP:
        text = GENERATED_TABLE.sub("", text)
    return len(text.split())


@pytest.mark.parametrize("group", MAX_WORDS, ids=" and ".join)
def test_the_pages_stay_within_their_bound(group: tuple[str, ...]) -> None:
    pages = {file for file in tracked_files() if file.suffix == ".md"} - GENERATED_PAGES
    words = sum(count_words(page, (ROOT / page).read_text()) for page in pages if find_group(page) == group)
    assert 0 < words <= MAX_WORDS[group], "cut as much as you add: CONTRIBUTING.md#writing-the-manual"


def test_a_page_in_a_new_folder_has_a_bound() -> None:
    assert find_group(Path("docs/more/page.md")) == (OTHER_PAGES,)


def test_only_generated_tables_for_look_up_are_left_out() -> None:
    text = "one\n<!-- a:begin -->\nrow\n<!-- a:end -->\ntwo\n<!-- b:begin -->\n<!-- b:end -->\n"
    assert count_words(Path("docs/reference/page.md"), text) == 2
    assert count_words(Path("docs/page.md"), text) == 15
