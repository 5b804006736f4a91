"""The code in `USAGE.md` reads dates as predictions do, or names the remedy."""

import pytest

from edgetrain.exporting.usage.programs import MOMENT
from edgetrain.inputs.tables.dates import parse_moment


def read_moment(text):
    names = {}
    exec(MOMENT, names)  # noqa: S102 (the page's own code)
    return names["read_moment"](text)


@pytest.mark.parametrize(
    "text", ["2020/12/05 22:32:14", "2020.1.5", "2020/1/5, 9:05", "2020-12-05T22:32:14.5+01:00", "9:30", "22:32:14"]
)
def test_a_date_that_begins_with_its_year_is_read(text):
    assert read_moment(text) == parse_moment(text, day_first=False)


@pytest.mark.parametrize("text", ["05/12/2020", "Dec 5, 2020", "2020/12/05 10:00 PM", "2020/13/05"])
def test_another_notation_is_refused_with_the_remedy(text):
    with pytest.raises(ValueError, match=f"'{text}' is not a date such as .*pandas.to_datetime"):
        read_moment(text)
