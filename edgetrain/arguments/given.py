"""Gather the arguments with which a call describes a task and its data, and refuse those that do not apply.

A *data option* is an argument that says how data are read or divided, such as `label_column`. These are gathered in
`DataOptions`. All other arguments are fields of `Given`.
"""

import os
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from typing import Any, Final

from edgetrain.arguments.data_options import merge_options
from edgetrain.common.text.option_words import option
from edgetrain.contracts import Kind
from edgetrain.datasets.formats import check_pairs
from edgetrain.datasets.option_fields import DATA_OPTIONS, Learned
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError

#: The right form of `data`, for messages.
RIGHT_DATA: Final = 'data={"north": (x1, y1), "south": (x2, y2)}'
#: A `kind` as the option `learn`.
LEARNED: Final[Mapping[Kind | None, Learned]] = {"classification": Learned.CLASSES, "regression": Learned.NUMBERS}


@dataclass(frozen=True, kw_only=True)
class Given:
    """The arguments of `edgetrain.simulate` that describe a task and its data, as `gather_arguments` sorts them."""

    #: A Keras model or a function that builds one, a task's name or file, or a `Task`.
    task: Any
    name: str | None = None
    #: Data in memory, or each client's folder. Other files are named in `options`.
    data: Any = None
    options: DataOptions = field(default_factory=DataOptions)
    #: The test set: `(x, y)`, a DataFrame, or a folder for a trainer that reads its own data.
    test: Any = None
    #: The names of the classes, or for a model with several heads a dict of them.
    labels: Sequence[str] | Mapping[Any, Sequence[str]] | None = None
    kind: Kind | None = None
    class_weight: Any = None
    #: A decision threshold for each class. The largest probability / threshold wins.
    thresholds: Any = None
    #: `edgetrain.Linear()`, which computes the last layer from sums.
    learner: Any = None
    #: What the model takes, such as `edgetrain.inputs.Sound()`.
    input_kind: Any = None
    #: How many examples the compiled model computes at once.
    program_batch: int | None = None
    #: The shape of one example, if no data show it.
    example: tuple[int, ...] | None = None
    #: The value of `label_column`, if that is a list.
    label_columns: tuple[str, ...] = ()
    seed: int = 0
    model: str | None = None
    #: Why a new task from tables cannot have trees, if it cannot, as a clause that follows "because".
    network_reason: str | None = None
    #: Returns the columns of a task's previous data, whose order published models expect.
    earlier_columns: Callable[[str], tuple[str, ...]] | None = None
    #: Gets the progress while a task's file is executed.
    note: Callable[[str], None] | None = None


#: The arguments that are not data options.
OWN_ARGUMENTS: Final = frozenset(one.name for one in fields(Given)) - {"options"}


def select_arguments(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Return those of a function's parameters that `gather_arguments` takes."""
    return {name: value for name, value in parameters.items() if name in OWN_ARGUMENTS or name in DATA_OPTIONS}


def gather_arguments(**arguments: Any) -> Given:
    """Sort a call's arguments, which may include any data option.

    Raises `UsageError` for others, and for two test sets.
    """
    own = {name: arguments.pop(name) for name in OWN_ARGUMENTS.intersection(arguments)}
    own["data"], options = merge_options(own.get("data"), arguments)
    label: Any = options.label_column
    if not isinstance(label, str | None):
        own["label_columns"] = tuple(label)
        options = replace(options, label_column=[*label] or None)
    check_pairs(options)
    if own.get("test") is not None:
        for name in ("public_test", "test_clients"):
            if name in options.given():
                raise UsageError(f"{option('test')} cannot be combined with {option(name)}: expected one of them")
        # With a `test_share`, the clients still hold out their own test sets, to which `test_last` can apply.
        if options.test_last and not options.test_share:
            raise UsageError(f"{option('test')} cannot be combined with {option('test_last')}: expected one of them")
    if not isinstance(options.public_test, str | os.PathLike | None):  # a DataFrame, which is what `test` takes
        own["test"] = options.public_test
        options = replace(options, public_test=None)
    return Given(**own, options=options)


def refuse_unnamed(arguments: Sequence[object], call: str) -> None:
    """Refuse data that were passed as to Keras's `fit`. `call` is the beginning of a right call."""
    if arguments:
        raise UsageError(f"only the first argument has no name: expected {call}, data=(x, y)), or {RIGHT_DATA}")


def refuse(given: Given, names: Collection[str], what: str) -> None:
    """Raise `UsageError` if one of these arguments or data options is set.

    `what` says with what it cannot be combined.
    """
    for name in names:
        if getattr(given if name in OWN_ARGUMENTS else given.options, name) is not None:
            raise UsageError(f"{name}= cannot be combined with {what}")


def refuse_other_options(given: Given, taken: Collection[str], what: str) -> None:
    """Raise `UsageError` if a data option is set that is not `taken`. `what` says with what it cannot be combined."""
    for name in given.options.given():
        if name not in taken:
            raise UsageError(f"{option(name)} cannot be combined with {what}")
