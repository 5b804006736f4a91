"""Describe an option once, for Python and for the command line: as `Annotated[TYPE, Option(...)]`."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from typing import get_args


@dataclass(frozen=True)
class Option:
    """An option's help, and how it is typed.

    `panel` is its group in the help, and `default` what applies without it. `flags` are its names on the command line, unless that is the
    Python name with hyphens. `field` is its dotted place in a run's input, unless that is the Python name. A share may be typed as `20%`.
    """

    panel: str
    help: str
    default: str | None = None
    flags: tuple[str, ...] = ()
    metavar: str | None = None
    field: str | None = None
    least: int | None = None
    is_share: bool = False


def option_of(annotation: object) -> Option | None:
    """Return the `Option` in an annotation, or None if it has none."""
    return next((part for part in get_args(annotation) if isinstance(part, Option)), None)


def flag(name: str) -> str:
    """Return an option as it is typed: `--test-share` for `test_share`."""
    return f"--{name.replace('_', '-')}"


def list_texts(given: Sequence[str] | str | None) -> tuple[str, ...]:
    """Return the values of an option that can be repeated."""
    return () if given is None else tuple(map(str, given)) if isinstance(given, list | tuple) else (str(given),)


def suggest_keyword(name: str, known: Collection[str]) -> str | None:
    """Return a question with the known keyword that a program may have meant, such as `label_column` for `label`."""
    near = get_close_matches(f"{name}_column" if f"{name}_column" in known else name, known, n=1)
    return f"did you mean {near[0]}=?" if near else None
