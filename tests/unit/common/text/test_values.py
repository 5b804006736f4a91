import pytest

from edgetrain.common.text.values import flag_of, number_of, share_of, whole_of


@pytest.mark.parametrize("value", [640, 640.0, "640", " 640.0 ", "\x1c640"])
def test_a_whole_number_is_read_however_it_is_written(value):
    assert whole_of(value) == 640


def test_long_ids_keep_their_last_digit():
    assert whole_of("900100581904123457") == whole_of(900100581904123457) == 900100581904123457


@pytest.mark.parametrize("value", [640.5, "x", "", True, None, [1], float("nan"), "inf", {}, "²", "9" * 5000])
def test_anything_else_is_no_whole_number(value):
    assert whole_of(value) is None


def test_numbers():
    assert [number_of(value) for value in ("1.5", 2, "nan", False, "1,5")] == [1.5, 2.0, None, None, None]


def test_a_share_may_be_a_percentage():
    assert [share_of(value) for value in ("20%", " 2.5 % ", "0.2", 0.2, "%", "x%")] == [
        0.2,
        0.025,
        0.2,
        0.2,
        None,
        None,
    ]


@pytest.mark.parametrize(
    ("value", "flag"),
    [
        *((value, False) for value in (0, "0", "false", "False", None, "", 0.0)),
        *((value, True) for value in (1, "1", "TRUE", True, 1.0)),
    ],
)
def test_yes_and_no(value, flag):
    assert flag_of(value) is flag


@pytest.mark.parametrize("value", ["maybe", 2, [0], "-1"])
def test_what_is_neither_yes_nor_no(value):
    assert flag_of(value) is None
