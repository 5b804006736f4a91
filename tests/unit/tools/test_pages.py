"""Walkthroughs and examples read one section of a page."""

import pytest

from tools.examples import section_of

FIRST = "## First\n\n```python\n# Second\n```\n\n### Step\n\n"
SECOND = "## Second\n\n### Step\n"
PAGE = f"# Title\n\n{FIRST}{SECOND}"


@pytest.mark.parametrize(("title", "expected"), [("First", FIRST), ("Second", SECOND), ("Title", PAGE), (None, PAGE)])
def test_a_section_has_its_subsections_and_comments_in_code_are_not_headings(title: str | None, expected: str) -> None:
    assert section_of(PAGE, title) == expected


@pytest.mark.parametrize("title", ["Third", "Step"])
def test_a_missing_or_ambiguous_heading_is_refused(title: str) -> None:
    with pytest.raises(ValueError, match=f"expected one heading '{title}'"):
        section_of(PAGE, title)
