"""Types for text in a file that people write by hand, where they may leave out quotes and brackets."""

from typing import Annotated, Any

from pydantic import BeforeValidator


def _convert_number(given: Any) -> Any:
    """Return a number as text: a column without a header is called by its number, and -999 may stand for a gap."""
    return str(given) if type(given) in (int, float) else given


def _wrap_single_value(given: Any) -> Any:
    """Return a single value as a list, so that `missing = -999` means `missing = [-999]`."""
    return [given] if isinstance(given, str | int | float) else given


Text = Annotated[str, BeforeValidator(_convert_number)]
Texts = Annotated[tuple[Text, ...], BeforeValidator(_wrap_single_value)]
