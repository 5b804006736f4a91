"""Write data options as the words of a command line, for advice and for the command that repeats an import.

*Data options* say where a user's data are and how to read them, such as `--csv` or `--test-share`. `OptionFields` has
one attribute for each, with its name in Python. `datasets/options.py` stores the words with an import, for its report.
`cli/commands/tasks.py` and `importing/tasks/growth_advice.py` put them into the commands that they suggest.

The words are not quoted for a shell.
"""

from collections.abc import Mapping
from typing import Any

from edgetrain.common.options import flag
from edgetrain.common.text.addresses import find_address, with_addresses
from edgetrain.common.text.paths import from_home
from edgetrain.datasets.option_fields import OptionFields


def format_options(options: OptionFields, *, with_paths: bool = False) -> list[str]:
    """Return the given options as the words of a command line, such as `["--csv", "DIR", "--test-last"]`.

    Args:
        options: Options from a command or from Python, whose lists and dicts are written as a command takes them.
        with_paths: Whether paths are written out. Otherwise DIR or FILE stands for each, because the words are stored
            with the data, and others need not learn the names of the user's folders. Addresses in S3 always are.
    """
    from edgetrain.inputs.registry import list_formats  # on use, because each start of the command imports this module

    words = []
    for name in options.given():
        value = getattr(options, name)
        # These options hold paths. Each format of files has an option with its name, such as `--csv`.
        if name in (*list_formats(), "files", "public_test"):
            values = [_format_path(value, with_paths=with_paths)]
        else:
            values = _list_values(name, value)
        for one in values:
            words += _format_option(name, with_addresses(one) if isinstance(one, str) else one)
    return words


def _format_path(given: Any, *, with_paths: bool) -> str:
    path = from_home(given)
    if (address := find_address(path)) is not None:
        return address
    if with_paths:
        return str(path)
    return "DIR" if path.is_dir() else "FILE"


def _list_values(name: str, value: Any) -> list[Any]:
    """Return one value for each time that a command line has the option."""
    if isinstance(value, Mapping):
        return [_format_column(name, column, of_column) for column, of_column in value.items()]
    # A command takes each of these only once, with commas between its names. A text or a float is one value already.
    if name in ("classes", "test_clients", "sensors") and not isinstance(value, str | float):
        return [",".join(map(_quote_name if name == "classes" else str, value))]
    return [*value] if isinstance(value, list | tuple) else [value]


def _format_column(name: str, column: str, values: Any) -> str:
    """Return one column's entry of `bounds` as `age=18:90`, or of `categories` as `size=S,M,L`."""
    if isinstance(values, str):
        return f"{column}={values}"
    separator = ":" if name == "bounds" else ","
    return f"{column}={separator.join(map(_quote_name, values))}"


def _format_option(name: str, value: object) -> list[str]:
    """Return the words for one option with one value. True stands for a flag, which has no value."""
    if value is True:
        return [flag(name)]
    if str(value).startswith("-"):  # as a word of its own, -999 would look like an option
        return [f"{flag(name)}={value}"]
    return [flag(name), str(value)]


def _quote_name(name: object) -> str:
    """Return a name as one of a list with commas: in quotes, as in a CSV file, if it has a comma or a quote."""
    text = str(name)
    if "," in text or '"' in text:
        return '"' + text.replace('"', '""') + '"'
    return text
