"""Find all that a command line says for each parameter, of which Typer keeps only the last value, converted."""

import copy
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from edgetrain.arguments.addresses import takes_address
from edgetrain.common.options import flag
from edgetrain.common.text.addresses import find_scheme
from edgetrain.errors import UsageError

#: A parameter's name -> its values in the order of the line: texts as they were typed, and True or False for flags.
type Typed = Mapping[str, Sequence[Any]]


def list_typed(context: Any, words: Sequence[str]) -> Typed:
    """Return the values in the `words` that follow a command's name. `context` is Click's context of that command."""
    # The command's own parser reads the line, as if each option could be repeated.
    repeatable = copy.copy(context.command)
    repeatable.params = [*map(copy.copy, repeatable.params)]
    for parameter in repeatable.params:
        parameter.multiple = True
    found, _, _ = repeatable.make_parser(context).parse_args([*words])
    return {name: values if isinstance(values, list | tuple) else [values] for name, values in found.items()}


def refuse_replaced(context: Any, typed: Typed) -> None:
    """Raise `UsageError` if an option that takes one value was typed with different ones, or with its opposite.

    The message does not quote them, because one may be a secret.
    """
    given = {option.opts[0]: option for option in context.command.params if option.name in typed}
    for name, option in given.items():
        is_replaced = not option.multiple and option.nargs == 1 and len({*typed[option.name]}) > 1
        # An opposite is either another spelling of the same parameter, or a flag of its own, as `--no-header` is.
        opposite = option.secondary_opts[0] if option.secondary_opts else flag(f"no_{option.name}")
        if (is_replaced and option.secondary_opts) or opposite in given:
            raise UsageError(f"{name} and {opposite} cannot be combined: expected only one of them")
        if is_replaced:
            also = "".join(f" (or {alias})" for alias in option.opts[1:])
            raise UsageError(f"{name}{also} is repeated with different values, but takes only one: expected it once")


def restore_addresses(context: Any, typed: Typed) -> None:
    """Give the parameters that are paths their addresses as these were typed, since `Path` has folded `s3://`.

    Raises:
        UsageError: such a parameter cannot be an address.
    """
    for parameter in context.command.params:
        value = context.params.get(parameter.name)
        paths = value if isinstance(value, list | tuple) else [value]
        if parameter.name not in typed or not any(isinstance(path, Path) and find_scheme(path) for path in paths):
            continue
        if not takes_address(context.command.callback.__name__, parameter.name):
            raise UsageError(f"{parameter.opts[0]} is an address: expected a local path, as only data are read from S3")
        texts = typed[parameter.name][-len(paths) :]
        restored = [text if find_scheme(text) else path for text, path in zip(texts, paths, strict=True)]
        context.params[parameter.name] = restored if paths is value else restored[0]
