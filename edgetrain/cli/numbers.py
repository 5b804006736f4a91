"""Parse the values of options that take a share, a percentage or a version, as people type them.

Commands pass these functions to `typer.Option` as its `parser`. Typer also passes an option's default through the
parser, which is why two of them accept numbers as well as text. A *share* is a fraction from 0 to 1.
"""

from typing import Literal

import typer

from edgetrain.common.text.values import share_of, whole_of


def share(typed: str | float) -> float:
    """Read a share: `0.2`, `20%` or `20 %`.

    Raises:
        typer.BadParameter: the value is not a share.
    """
    number = share_of(typed)
    if number is None or not 0 <= number <= 1:
        raise typer.BadParameter(f"{typed!r} is not a share: expected a number from 0 to 1, such as 0.2, or 20%")
    return number


def parse_percent(typed: str | int) -> int:
    """Read whole percents from 1 to 100: `20`, `20%` or `20 %`.

    Raises:
        typer.BadParameter: the value is not a percentage.
    """
    number = whole_of(str(typed).strip().removesuffix("%"))
    if number is None or not 1 <= number <= 100:
        raise typer.BadParameter(f"{typed!r} is not a percentage: expected a whole number from 1 to 100")
    return number


def parse_version(text: str) -> int | Literal["live"]:
    """Parse the number of a model's version, or the word `live` for the task's live version.

    Raises:
        typer.BadParameter: the value is neither.
    """
    if text.strip().lower() == "live":
        return "live"
    if not text.strip().isdecimal() or int(text) < 1:
        raise typer.BadParameter(f"{text!r}: expected a version's number, which is 1 or more, or live")
    return int(text)
