"""`edgetrain.partition`: divide a data set among clients.

This module checks the arguments, and handles the forms that `x` and `y` may have. The three methods themselves are in
`edgetrain.tasks.partition`, and return each client's row numbers. A *head* is one output of a model with several, and
has its own labels.
"""

from collections.abc import Mapping
from functools import partial
from numbers import Integral, Real
from typing import Any, Final, Literal

from edgetrain.arguments.calls import word_for_python
from edgetrain.datasets.owners import format_client_id
from edgetrain.datasets.tables.frames import convert_to_array, count_examples
from edgetrain.errors import UsageError
from edgetrain.inputs.arrays.head_labels import list_head_labels
from edgetrain.tasks.partition import ALPHA, dirichlet, groups_of, iid, shards

#: The default of `shards_per_client`.
SHARDS: Final = 2
#: The end of the error messages.
EXAMPLE: Final = 'as in edgetrain.partition(x, y, clients=100, method="dirichlet", alpha=0.3)'


@word_for_python()
def partition(
    x: Any,
    y: Any,
    clients: int,
    method: Literal["dirichlet", "iid", "shards"] = "dirichlet",
    *,
    alpha: float | None = None,
    shards_per_client: int | None = None,
    seed: int = 0,
) -> dict[str, tuple[Any, Any]]:
    """Divide examples among clients. Every example goes to exactly one, and every client gets at least two.

    Args:
        x: The examples: an array, a DataFrame, or a dict of named inputs.
        y: Their labels. Numbers that are learned count as ten classes of equal size.
            Of a dict or a list with labels for several heads, the first decides.
        clients: The number of clients.
        method: `dirichlet` draws the clients' shares of each class (Hsu et al. 2019).
            `iid` gives each client an equal random part.
            `shards` sorts the examples by class, cuts them into shards, and deals these out (McMahan et al. 2017).
        alpha: For `dirichlet`: small values give each client few classes. Default: 0.3.
        shards_per_client: For `shards`. Default: 2.
        seed: The seed of the draw.

    Returns:
        Each client's `(x, y)` by its name. Parts of a DataFrame or Series keep their type.

    Raises:
        UsageError: An argument is invalid.

    Examples:
        >>> x, y = np.zeros((60, 4)), np.arange(60) % 6
        >>> parts = edgetrain.partition(x, y, clients=3, method="shards")
        >>> {name: len(set(labels)) for name, (_, labels) in parts.items()}
        {'client-000': 2, 'client-001': 2, 'client-002': 2}
    """
    # Named inputs and several heads are divided array by array, each in the place of `x`. So `[0]` below is the
    # client's part of that array.
    if isinstance(x, Mapping) and x:  # the same labels and seed give the same rows
        by_name = {
            name: partition(values, y, clients, method, alpha=alpha, shards_per_client=shards_per_client, seed=seed)
            for name, values in x.items()
        }
        return {
            client: ({name: parts[client][0] for name, parts in by_name.items()}, labels)
            for client, (_, labels) in next(iter(by_name.values())).items()
        }
    count = count_examples(x)
    # A list with as many entries as there are examples is taken for their labels, and not for a list of heads.
    if (heads := list_head_labels(y, count)) and (isinstance(y, Mapping) or len(y) != count):
        for name, labels in heads.items():
            if (label_count := count_examples(labels)) != count:
                raise UsageError(
                    f"x has {count} examples, and y[{name!r}] {label_count}: expected a label for each example"
                )
        # A model with several heads: the first head's labels divide the examples and the labels of every head alike.
        divide = partial(partition, y=next(iter(heads.values())), clients=clients, method=method)
        divide = partial(divide, alpha=alpha, shards_per_client=shards_per_client, seed=seed)
        by_head = {name: divide(labels) for name, labels in heads.items()}
        divided = {}
        for client, (examples, _) in divide(x).items():
            client_labels = {name: parts[client][0] for name, parts in by_head.items()}
            divided[client] = examples, client_labels if isinstance(y, Mapping) else type(y)(client_labels.values())
        return divided
    # pandas' objects, which have `iloc`, keep their type. Everything else becomes an array.
    x, y = (
        values if hasattr(values, "iloc") else convert_to_array(name, values) for name, values in (("x", x), ("y", y))
    )
    if not x.ndim or not y.ndim or len(x) != len(y):
        raise UsageError(f"x has the shape {x.shape}, and y {y.shape}: expected a label for each example, {EXAMPLE}")
    _check(method, clients, alpha, shards_per_client, seed)
    labels = convert_to_array("y", y)
    # A group stands for a class: it is the example's class, its set of labels, or the decile of its number.
    groups = groups_of(labels.astype(str) if labels.dtype == object else _whole(labels))
    try:
        if method == "iid":
            parts = iid(len(y), clients, seed)
        elif method == "shards":
            parts = shards(groups, clients, SHARDS if shards_per_client is None else shards_per_client, seed)
        else:
            parts = dirichlet(groups, clients, ALPHA if alpha is None else alpha, seed)
    except ValueError as error:
        raise UsageError(f"{error}, {EXAMPLE}") from error
    return {format_client_id(number): (_rows(x, part), _rows(y, part)) for number, part in enumerate(parts)}


def _check(method: str, clients: object, alpha: object, shards_per_client: object, seed: object) -> None:
    """Raise `UsageError` for an unknown method, another method's option, or a value of the wrong type or sign."""
    if method not in ("dirichlet", "iid", "shards"):
        raise UsageError(f"method is {method!r}: expected dirichlet, iid or shards, {EXAMPLE}")
    for name, value, owner in (("alpha", alpha, "dirichlet"), ("shards_per_client", shards_per_client, "shards")):
        if value is not None and method != owner:
            raise UsageError(f'{name} is for method="{owner}", not for {method}: leave it out')
    for name, value in (("clients", clients), ("shards_per_client", shards_per_client or 0), ("seed", seed)):
        if not isinstance(value, Integral) or value < 0:
            raise UsageError(f"{name} is {value!r}: expected a whole number, {EXAMPLE}")
    if alpha is not None and not isinstance(alpha, Real):
        raise UsageError(f"alpha is {alpha!r}: expected a positive number, {EXAMPLE}")


def _whole(labels: Any) -> Any:
    """Return float labels as integers if they look like classes, as one-hot rows do, and other labels unchanged."""
    is_whole = labels.dtype.kind == "f" and (labels == labels.round()).all()
    # Whole numbers count as classes if there are at most as many different ones as the square root of the examples.
    return labels.astype(int) if is_whole and len(set(labels.ravel().tolist())) ** 2 <= len(labels) else labels


def _rows(values: Any, rows: Any) -> Any:
    """Return the rows at these positions of an array, a DataFrame or a Series."""
    return values.iloc[rows] if hasattr(values, "iloc") else values[rows]
