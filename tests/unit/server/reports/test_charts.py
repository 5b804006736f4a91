"""Charts have round numbers on the axes, correctly placed points, and not too many of them."""

import re

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from edgetrain.common.text.figures import format_decimal
from edgetrain.models.scoring.metric_words import format_apart
from edgetrain.server.reports.bars import Bars, draw_bars, whole_ticks
from edgetrain.server.reports.charts import MAX_POINTS, Band, Chart, Line, Scale, draw, thinned, ticks
from edgetrain.server.reports.numbers import dollars, duration, metric, plain, price, size
from tests.helpers.reports.magnitudes import draw_series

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
    assert "M48 186L188 12" in paths, "from round 1 at 0 to round 2 at 1"
    assert "M48 12L328 186" in paths, "what is no number is left out"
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


def measure_text(text: str) -> float:
    """Return the width in DejaVu Sans, the widest usual font, at 13 pixels."""
    return 13 * sum({",": 0.318, ".": 0.318, "\u00a0": 0.318, "-": 0.361, "%": 0.95}.get(one, 0.636) for one in text)


def read_axis(drawn: str) -> tuple[list[float], list[float]]:
    """Return the numbers on the value axis and their heights, and check that no number of either axis is cut."""
    for x, text in re.findall(r'<text x="([\d.]+)"[^>]*"middle">(\d+)<', drawn):
        assert float(x) + measure_text(text) / 2 <= 340
    labels = re.findall(r'<text x="([\d.]+)" y="([\d.]+)" text-anchor="end">([^<]+)<', drawn)
    assert all(measure_text(text) <= float(x) < 140 for x, _, text in labels), labels
    return [float(re.sub("[,%]", "", text)) for *_, text in labels], [float(y) - 4 for _, y, _ in labels]


@pytest.mark.parametrize("percent", [False, True])
def test_values_can_be_read_from_the_axis_at_any_magnitude(percent: bool) -> None:
    for values in ([0.0] * 3, [1.0] * 3, *(draw_series(range(-8, 0)) if percent else draw_series())):
        line = Line("a", [*zip((1, 5000, 10_000), values, strict=True)])
        drawn = draw(Chart(title="T", description="D", lines=[line], percent=percent), "x")
        marks, heights = read_axis(drawn)
        assert marks == sorted(set(marks))
        dots = [float(y) for y in re.findall(r'cy="([^"]+)"', drawn)[:3]]
        assert dots == pytest.approx(np.interp(np.multiply(values, 100 if percent else 1), marks, heights), abs=0.2)
        if np.ptp(values) > 1e-5 * abs(values[0]):
            assert np.ptp(dots) > 40, "the line is not flattened"


def test_bars_have_room_for_large_counts() -> None:
    drawn = draw_bars(Bars(title="T", description="D", values=[(1_900_000, 1)], x_title="rounds"), "x")
    assert read_axis(drawn)[0] == [0, 5e5, 1e6, 1.5e6, 2e6]


def test_numbers_are_short_and_true_at_any_magnitude() -> None:
    for one, other, _ in draw_series():
        assert float(plain(one).replace(",", "")) == pytest.approx(one, rel=5e-3, abs=0)
        assert float(format_decimal(one)) == pytest.approx(one, rel=5e-2, abs=0)
        assert max(len(plain(one)), len(format_decimal(one))) <= 10
        assert len({*format_apart("mae", one, other)}) == len({one, other})
    assert [metric("loss", value) for value in (19_404_264_685, 1e-12, np.inf)] == ["1.94e10", "1.00e\u201112", "inf"]


def test_a_plot_has_all_its_lines_and_labels_at_any_magnitude() -> None:
    from edgetrain.runs.history_plot import history_figure

    for values in [*draw_series((-12, 5, 15))][::5]:
        history = dict.fromkeys(("mae", "personal_mae", "global_mae", "train_loss"), np.array(values))
        figure = history_figure(history, ["mae"], "T")
        figure.draw_without_rendering()
        assert all(figure.bbox_inches.contains(*corner) for corner in figure.get_tightbbox().corners())
        labels = [label.get_text() for label in figure.axes[0].get_yticklabels()]
        assert (len(figure.axes[0].lines), len(set(labels))) == (3, len(labels))
