"""Divide arrays, and DataFrames whose numbers are a model's inputs as they are, among clients.

`given` has the arguments of a call such as `edgetrain.simulate`. Its `data` are either *pooled*, which is one pair or
DataFrame without owners, or already divided: a dict by client, a list with an entry for each client, or a DataFrame
with a `client_column`. A *pair* is `(x, y)` or `(x, y, sample_weight)`. `alpha` is the parameter of the Dirichlet
distribution by which pooled data are divided. `RIGHT_DATA` is an example for error messages.
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np

from edgetrain.arguments.given import RIGHT_DATA, Given, refuse
from edgetrain.arguments.partitions import partition
from edgetrain.common.text.option_groups import TEST_OPTIONS
from edgetrain.contracts import SAMPLE_WEIGHT
from edgetrain.datasets.owners import format_client_id
from edgetrain.datasets.tables.frames import count_examples, is_frame, split_frame
from edgetrain.errors import UsageError
from edgetrain.tasks.partition import CLIENTS

#: The data options that need no reader of tables.
ARRAY_OPTIONS: Final = frozenset({"clients", "alpha", "label_column", "client_column", *TEST_OPTIONS})


def list_clients(given: Given) -> dict[str, tuple[Any, ...]]:
    """Return each client's `(x, y)` or `(x, y, sample_weight)` by its name. `x` keeps any names of its columns."""
    parts = {name: convert_to_pair(f"client {name}", part, given) for name, part in _divide(given).items()}
    if not parts:
        raise UsageError(f"data is empty: expected {RIGHT_DATA}")
    return parts


def is_pooled(given: Given) -> bool:
    """Return whether the data have no owners, and are to be divided."""
    return given.options.client_column is None and (is_frame(given.data) or is_pair(given.data))


def list_positions(given: Given) -> dict[str, Any]:
    """Return the positions that each client's examples have in pooled data."""
    x, y, *_ = convert_to_pair("data", given.data, given)
    return {name: rows for name, (rows, _) in _partition(given, np.arange(count_examples(x)), y).items()}


def _partition(given: Given, values: Any, y: Any) -> dict[str, tuple[Any, Any]]:
    """Divide something of each pooled example among the clients. The same labels and seed give the same rows."""
    clients = CLIENTS if given.options.clients is None else given.options.clients
    return partition(values, y, clients, alpha=given.options.alpha, seed=given.seed)


def _divide(given: Given) -> Mapping[str, Any]:
    """Return the data of each client by its name; data without owners are divided."""
    data = given.data
    owner = given.options.client_column
    _refuse_tf_data("data", data)
    if is_pooled(given):
        x, y, *weights = convert_to_pair("data", data, given)
        parts = _partition(given, x, y)
        weighted = [_partition(given, one, y) for one in weights]
        # The sample weights were divided in the place of `x`, so they are the first item of each client's pair.
        return {name: (*part, *(one[name][0] for one in weighted)) for name, part in parts.items()}
    refuse(given, ("clients", "alpha"), "data that are divided among clients already")
    if owner is not None:
        if not is_frame(data) or owner not in data.columns or data[owner].isna().any():
            raise UsageError(
                f"client_column is {owner!r}: expected a column of the DataFrame `data` with a client in every row"
            )
        # With `observed`, a categorical column gives no empty client for a category without rows.
        return {str(name): rows for name, rows in data.groupby(owner, observed=True)}
    if isinstance(data, Mapping):
        if len(set(map(str, data))) < len(data):
            raise UsageError(f"two clients have the same name as text: expected different names, as in {RIGHT_DATA}")
        return {str(name): part for name, part in data.items()}
    if isinstance(data, list | tuple):
        return {format_client_id(number): part for number, part in enumerate(data)}
    raise UsageError(
        f"data is {type(data).__name__}: expected {RIGHT_DATA}, one (x, y) or DataFrame to divide, or a folder"
    )


def _is_tf_data(data: Any) -> bool:
    """Return whether this is a `tf.data.Dataset`, without importing TensorFlow."""
    return hasattr(data, "element_spec")


def _refuse_tf_data(where: str, data: Any) -> None:
    """Raise `UsageError` for a `tf.data.Dataset`, with the way to its arrays."""
    if _is_tf_data(data):
        raise UsageError(
            f"{where} is a tf.data.Dataset, and clients shuffle and batch their examples themselves: "
            "expected arrays (x, y). For a finite data set of batches: x, y = map(numpy.concatenate, "
            "zip(*dataset.as_numpy_iterator()))"
        )


def name_parts(data: Any) -> dict[str, Any]:
    """Return data in memory by the names of their clients, or as `data` if they are one table.

    Unlike `list_clients`, this neither divides nor converts them. Data in any other form give an empty dict.
    """
    if is_one_table(data):
        return {"data": data}
    if isinstance(data, Mapping):
        return {str(name): part for name, part in data.items()}
    if isinstance(data, list):
        return {format_client_id(number): part for number, part in enumerate(data)}
    return {}


def is_one_table(data: Any) -> bool:
    """Return whether the data are one DataFrame or one pair. A list of DataFrames has one for each client."""
    return is_frame(data) or (is_pair(data) and not (isinstance(data, list) and all(map(is_frame, data))))


def has_pairs(data: Any) -> bool:
    """Return whether the data are `(x, y)`, or have such a pair for a client."""
    if is_one_table(data) and not is_frame(data):
        return True
    if isinstance(data, Mapping):
        return any(map(is_pair, data.values()))
    return isinstance(data, list) and any(map(is_pair, data))


def is_pair(value: Any) -> bool:
    """Return whether the value is `(x, y)` or `(x, y, sample_weight)`, and not the data of several clients."""
    if not isinstance(value, list | tuple) or len(value) not in (2, 3):
        return False
    first, second = value[:2]
    # Two clients also make a list of two. Their DataFrames have the same columns, which those of x and y have not.
    if is_frame(first) and is_frame(second) and list(first.columns) == list(second.columns):
        return False
    # If the first item is itself a tuple, it is one client's (x, y), and the value lists clients.
    is_one_clients_data = isinstance(first, tuple) or _is_tf_data(first)
    return not is_one_clients_data


def convert_to_pair(where: str, part: Any, given: Given) -> tuple[Any, ...]:
    """Return one client's data, or a test set, as `(x, y)` or `(x, y, sample_weight)`.

    Args:
        where: Their name in errors, such as `client north`.
        part: A DataFrame, or such a pair already.
        given: The call's arguments, which name a DataFrame's columns of labels and of clients.
    """
    if is_frame(part):
        # The columns of clients and of weights are not inputs. Each of these lists is empty if its column is missing.
        owners = [name for name in (given.options.client_column,) if name in part.columns]
        weights = [name for name in (SAMPLE_WEIGHT,) if name in part.columns]
        label = given.label_columns or given.options.label_column or "label"
        x, y = split_frame(where, part.drop(columns=owners + weights), label)
        return (x, y, part[SAMPLE_WEIGHT]) if weights else (x, y)
    _refuse_tf_data(where, part)
    if not is_pair(part):
        raise UsageError(
            f"{where} is {type(part).__name__}: expected (x, y) with arrays, or a DataFrame, "
            f"as in {RIGHT_DATA}, test=(x, y)"
        )
    return tuple(part)
