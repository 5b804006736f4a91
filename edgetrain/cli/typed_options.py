"""Find all that a command line says for each parameter, of which Typer keeps only the last value."""

import copy
from collections.abc import Mapping, Sequence
from typing import Any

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
        opposite = option.secondary_opts[0] if option.secondary_opts else name.replace("--", "--no-", 1)
        if (is_replaced and option.secondary_opts) or (opposite != name and opposite in given):
            raise UsageError(f"{name} and {opposite} cannot be combined: expected only one of them")
        if is_replaced:
            also = "".join(f" (or {alias})" for alias in option.opts[1:])
            raise UsageError(f"{name}{also} is repeated with different values, but takes only one: expected it once")
