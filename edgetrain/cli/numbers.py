"""Parsers for options that take a share or a percentage."""

from typing import Literal

import typer

from edgetrain.common.text.values import share_of, whole_of


def share(typed: str | float) -> float:
    """Read a share: `0.2`, `20%` or `20 %`.

    Raises:
        typer.BadParameter: the value is not a share.
    """
    found = share_of(typed)
    if found is None or not 0 <= found <= 1:
        raise typer.BadParameter(f"{typed!r} is not a share: expected a number from 0 to 1, such as 0.2, or 20%")
    return found


def parse_percent(typed: str | int) -> int:
    """Read whole percents from 1 to 100: `20`, `20%` or `20 %`.

    Raises:
        typer.BadParameter: the value is not a percentage.
    """
    found = whole_of(str(typed).strip().removesuffix("%"))
    if found is None or not 1 <= found <= 100:
        raise typer.BadParameter(f"{typed!r} is not a percentage: expected a whole number from 1 to 100")
    return found


def parse_version(text: str) -> int | Literal["live"]:
    """Parse a version's number, or the word `live`."""
    if text.strip().lower() == "live":
        return "live"
    if not text.strip().isdecimal() or int(text) < 1:
        raise typer.BadParameter(f"{text!r}: expected a version's number, which is 1 or more, or live")
    return int(text)
