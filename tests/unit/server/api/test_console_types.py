"""The console's checks of responses are generated from the OpenAPI document."""

import pytest

from tools import console_types


def test_the_consoles_types_are_current() -> None:
    assert console_types.FILE.read_text() == console_types.source(), "run: make generate"
    assert console_types.PREDICTIONS.read_text() == console_types.predictions_source()


def test_a_schema_without_a_reader_is_refused() -> None:
    with pytest.raises(ValueError, match="no reader"):
        console_types.Readers({}).of({"anyOf": [{"type": "string"}, {"type": "integer"}]})
