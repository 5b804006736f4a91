"""Errors in JSON texts are reported with line, column and cause."""

import pytest

from edgetrain.common.text.json_text import JsonInvalid, parse_json
from tests.helpers.json_faults import FAULTS

#: Further texts that are rejected, with column and cause.
REFUSED = {
    '{"a": 1e999}': (7, "1e999 is not a valid number in JSON: expected a finite number"),
    '{"a": 1, "b": {"a": 1, "a": 2}}': (24, "'a' is given twice: expected it only once"),
    r'{"a": [], "\u0061": 1}': (11, "'a' is given twice: expected it only once"),
    '{"a": NaNs}': (7, "NaN is not a valid number in JSON: expected a finite number"),
    '[true, "1e999", 1e999x]': (17, "1e999 is not a valid number in JSON: expected a finite number"),
    "": (1, "the text is empty: expected JSON"),
    '{"a': (2, "these quotes are not closed: expected the rest of the text"),
}


@pytest.mark.parametrize("text", [*FAULTS, *REFUSED])
def test_a_fault_has_a_place_and_a_cause(text):
    with pytest.raises(JsonInvalid) as caught:
        parse_json(text)
    assert (caught.value.column, caught.value.cause) == (FAULTS | REFUSED)[text]
    assert caught.value.line == 1


@pytest.mark.parametrize(("rest", "cause"), [('"a": 1', "'a' is given twice"), ('"b": NaN', "NaN is not")])
@pytest.mark.parametrize("sign", ["", "-"])
def test_a_long_integer_is_not_blamed_for_a_later_fault(sign, rest, cause):
    with pytest.raises(JsonInvalid, match=cause):
        parse_json(f'{{"a": {sign}{"9" * 400}, {rest}}}')


def test_the_words_around_a_fault_are_shown_without_control_characters():
    with pytest.raises(JsonInvalid, match=r'^line 3, column 14: .* \(near .*"rounds": 3, \\x9b2J \}'):
        parse_json('{\n"task": "digits",\n"rounds": 3, \x9b2J\n}')


def test_json_is_parsed_as_it_is():
    assert parse_json(' {"a": [1, 2.0, -3e2, true, null, "größe, NaN: {"], "b": {"a": {}}}\n') == {
        "a": [1, 2.0, -300.0, True, None, "größe, NaN: {"],
        "b": {"a": {}},
    }


def test_the_cause_is_also_reported_for_a_long_text():
    with pytest.raises(JsonInvalid, match=r"^line 1, column 1: Infinity is not a valid number in JSON"):
        parse_json("[" + "1," * 2**19 + "Infinity]")


def test_what_is_nested_too_deeply_is_refused():
    with pytest.raises(JsonInvalid, match="nested too deeply"):
        parse_json("[" * 100_000)
