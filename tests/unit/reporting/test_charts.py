"""Charts have round numbers on the axes, correctly placed points, and not too many of them."""

import re

from hypothesis import given
from hypothesis import strategies as st

from edgetrain.reporting.bars import whole_ticks
from edgetrain.reporting.charts import MAX_POINTS, Band, Chart, Line, Scale, draw, thinned, ticks
from edgetrain.reporting.numbers import dollars, duration, metric, plain, price, size

NUMBERS = st.floats(-1e6, 1e6)


@given(low=NUMBERS, high=NUMBERS)
def test_ticks_cover_the_values(low: float, high: float) -> None:
    low, high = min(low, high), max(low, high)
    found = ticks(low, high)
    slack = 1e-6 * max(1.0, high - low)
    assert found[0] <= low + slack
    assert found[-1] >= high - slack
    assert 2 <= len(found) <= 9
    assert found == sorted(set(found))


def test_ticks_are_round() -> None:
    assert ticks(0.21, 0.94) == [0.2, 0.4, 0.6, 0.8, 1.0]
    assert ticks(0, 10) == [0, 2.5, 5, 7.5, 10]
    assert ticks(3, 3)[0] < 3 < ticks(3, 3)[-1]


def test_counts_have_whole_ticks() -> None:
    assert whole_ticks(10) == [0, 3, 6, 9, 12]
    assert whole_ticks(1) == whole_ticks(0) == [0, 1]


def test_a_scale_puts_the_ends_at_the_ends() -> None:
    scale = Scale(1, 21, 46, 328)
    assert (scale.at(1), scale.at(11), scale.at(21)) == (46, 187, 328)


@given(count=st.integers(0, 5 * MAX_POINTS))
def test_many_points_are_thinned_and_the_ends_kept(count: int) -> None:
    points = [(float(number), 0.5) for number in range(count)]
    kept = thinned(points)
    assert len(kept) <= MAX_POINTS + 1
    assert (kept[:1], kept[-1:]) == (points[:1], points[-1:])


def test_a_chart_of_two_lines_and_a_band() -> None:
    lines = [Line("a", [(1, 0.0), (2, 1.0)]), Line("b", [(1, 1.0), (2, float("nan")), (3, 0.0)])]
    drawn = draw(Chart(title="T", description="D", lines=lines, bands=[Band("c", [(1, 0.0, 0.5)])], percent=True), "x")
    paths = re.findall(r'<path d="(M[^"]*)"', drawn)
    assert "M46 186L187 12" in paths, "from round 1 at 0 to round 2 at 1"
    assert "M46 12L328 186" in paths, "what is no number is left out"
    assert "100\u00a0%" in drawn
    assert drawn.count("stroke-dasharray") == 2, "the second line, and its key"


def test_an_empty_chart_has_a_note() -> None:
    assert (
        draw(Chart(title="T", description="D", lines=[Line("a", [])]), "x")
        == '<p class="note">There are no data yet.</p>'
    )


def test_a_single_round_is_a_point() -> None:
    assert "<circle" in draw(Chart(title="T", description="D", lines=[Line("a", [(1, 0.5)])]), "x")


def test_numbers_as_people_read_them() -> None:
    assert [plain(number) for number in (None, 0, 12, 1234.0, 0.1234567, 0.00012345, 123.456)] == [
        *("-", "0", "12", "1,234", "0.123", "0.000123", "123"),
    ]
    assert metric("accuracy", 0.9384) == "93.8\u00a0%"
    assert [size(number) for number in (0, 999, 1000, 1_540_000, 2.5e9, 7e12)] == [
        "0 B",
        "999 B",
        "1.0 kB",
        "1.5 MB",
        "2.5 GB",
        "7.0 TB",
    ]
    assert [duration(number) for number in (0.04, 99.9, 150, 7200)] == ["0.0 s", "99.9 s", "2.5 min", "2.0 h"]
    assert [dollars(number) for number in (0, 0.00123, 0.0214, 12.345, 1.0)] == [
        "$0",
        "$0.0012",
        "$0.021",
        "$12.35",
        "$1.00",
    ]
    assert [price(0.0000166667), price(0.2), price(0.025)] == ["$0.0000166667", "$0.20", "$0.025"]
