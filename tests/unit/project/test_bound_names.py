"""The name of a bound has `MAX_` or `MIN_`, so that one search finds them all."""

import re

import pytest

from tests.helpers.project import ROOT, tracked_files

PRODUCT = ("edgetrain/", "lambdas/", "localcloud/", "stacks/", "training_jobs/", "web/src/")
LEFT_OUT = ("localcloud/tests/",)
#: The names to the left of an assignment to constants, in Python or TypeScript.
CONSTANTS = re.compile(r"^ *(?:export )?(?:const )?\[?([A-Z_][A-Z0-9_, ]*)\]? ?[:=]", re.MULTILINE)
OTHER_WORDS = {
    *("MAXIMUM", "MOST", "LARGEST", "GREATEST", "LONGEST", "HIGHEST", "WIDEST", "FURTHEST"),
    *("MINIMUM", "LEAST", "FEWEST", "SMALLEST", "SHORTEST", "LOWEST", "NARROWEST", "FINEST"),
}


def find_misnamed_bounds(source: str) -> list[str]:
    names = re.findall(r"\w+", " ".join(CONSTANTS.findall(source)))
    return [name for name in names if OTHER_WORDS.intersection(name.split("_"))]


def test_bounds_are_named_with_max_or_min() -> None:
    files = [file.as_posix() for file in tracked_files() if file.suffix in {".py", ".ts"}]
    sources = [file for file in files if file.startswith(PRODUCT) and not file.startswith(LEFT_OUT)]
    assert len(sources) > 1000
    assert [(file, name) for file in sources for name in find_misnamed_bounds((ROOT / file).read_text())] == []


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("DEVICE_LEAST_FPS: Final = 1", ["DEVICE_LEAST_FPS"]),
        ("    SHARE, FEWEST = 0.1, 4", ["FEWEST"]),
        ("export const [FIRST, LONGEST] = [5, 60];", ["LONGEST"]),
        ("MAX_ROWS = ALMOST = Operator.MAXIMUM", []),
    ],
)
def test_another_word_is_found(source: str, expected: list[str]) -> None:
    assert find_misnamed_bounds(source) == expected
