"""Describe an option once, for Python and for the command line: as `Annotated[TYPE, Option(...)]`.

`edgetrain.cli.option_tables` turns such annotations into a command's options. For Python, `suggest_keyword` helps a
program that has passed an unknown keyword, such as one from Keras or Flower.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from typing import Any, Final, Literal, get_args, get_origin

#: Keywords of Keras's `fit` and of Flower, each with the keyword that does its job here, or None.
FOREIGN_KEYWORDS: Final = {
    "x": "data",
    "y": "data",
    "validation_data": "test",
    "validation_split": "test_share",
    "verbose": "progress",
    "callbacks": "on_round",
    "steps_per_epoch": "steps",
    "lr": "learning_rate",
    "local_epochs": "epochs",
    "local_steps": "steps",
    "num_epochs": "epochs",
    "num_rounds": "rounds",
    "num_server_rounds": "rounds",
    "num_clients": "clients",
    "num_supernodes": "clients",
    "num_partitions": "clients",
    "fraction_fit": "clients_per_round",
    "fraction_train": "clients_per_round",
    "min_fit_clients": "min_clients",
    "min_train_nodes": "min_clients",
    "round_timeout": "round_timeout_seconds",
    **dict.fromkeys(("initial_epoch", "validation_steps", "validation_batch_size", "validation_freq")),
    **dict.fromkeys(("fraction_evaluate", "min_evaluate_clients", "min_evaluate_nodes")),
    **dict.fromkeys(("min_available_clients", "min_available_nodes", "client_fn", "client_app", "client_resources")),
    **dict.fromkeys(("evaluate_fn", "initial_parameters", "initial_arrays")),
}
#: Keywords of `fit` and of `EarlyStopping` for which another name is not enough. Each has a pair: the keyword that a
#: function must accept for the hint to apply, and the hint.
FOREIGN_HINTS: Final = {
    "sample_weight": (
        "test_share",
        "expected the weights in the data, as in data=(x, y, weights), or in a column sample_weight",
    ),
    "restore_best_weights": ("keep", 'did you mean keep="best"?'),
    "monitor": ("keep", "the first score among the model's metrics chooses the best round"),
}
#: How alike two keywords have to be, from 0 to 1, so that one may be a misspelling of the other.
MIN_LIKENESS: Final = 0.75


@dataclass(frozen=True)
class Option:
    """An option's help, and how it is typed.

    Attributes:
        panel: The title of its group in the help.
        help: Its description.
        default: What applies without it, in words.
        flags: Its names on the command line, unless that is the Python name with hyphens.
        metavar: The placeholder for its value in the help.
        field: Its dotted place in a run's input, unless that is the Python name.
        least: The smallest value that the command line accepts.
        is_share: Its value is a fraction, which may be typed as `20%`.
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


def list_types(annotation: object) -> tuple[Any, ...]:
    """Return the types that an option takes: `(int, NoneType)` for `Annotated[int | None, Option(...)]`."""
    return get_args(get_args(annotation)[0])


def list_choices(annotation: object) -> tuple[str, ...]:
    """Return the words of the `Literal` among an option's types; none if it has no fixed choices."""
    return tuple(choice for kind in list_types(annotation) if get_origin(kind) is Literal for choice in get_args(kind))


#: The flags that differ from their keywords in Python.
FLAGS: Final = {"files": "--data"}


def flag(name: str) -> str:
    """Return an option as it is typed: `--test-share` for `test_share`."""
    return FLAGS.get(name) or f"--{name.replace('_', '-')}"


def list_texts(given: Sequence[str] | str | None) -> tuple[str, ...]:
    """Return the values of an option that can be repeated."""
    if given is None:
        return ()
    if isinstance(given, list | tuple):
        return tuple(map(str, given))
    return (str(given),)


def suggest_keyword(name: str, known: Collection[str]) -> str | None:
    """Return a hint for the unknown keyword `name`, or None. `known` has the keywords that the function accepts.

    The hint usually names the keyword that the program may have meant, such as `label_column` for `label`.
    """
    # A hint is given only if this call has the keyword that it is about.
    if name in FOREIGN_HINTS:
        needed, hint = FOREIGN_HINTS[name]
        return hint if needed in known else None
    if name in FOREIGN_KEYWORDS:
        return f"did you mean {FOREIGN_KEYWORDS[name]}=?" if FOREIGN_KEYWORDS[name] in known else None
    # `label` is too unlike `label_column` to count as its misspelling, so the name with that ending is tried first.
    near = get_close_matches(f"{name}_column" if f"{name}_column" in known else name, known, 1, MIN_LIKENESS)
    return f"did you mean {near[0]}=?" if near else None
