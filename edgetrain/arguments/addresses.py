"""Replace the `s3://` addresses among the arguments of a command or a call by local copies.

`cli/groups.py` and `arguments/calls.py` do that before the work begins, and delete the copies after it. Sites and
devices run for long, and so keep their own copies current. For any other path, `from_home` refuses an address.
"""

import inspect
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from edgetrain.cloud.s3_copies import S3Copies
from edgetrain.common.options import list_types
from edgetrain.common.reporter import choose_reporter
from edgetrain.common.text.addresses import find_scheme, split_address, with_addresses
from edgetrain.datasets.option_fields import DATA_ANNOTATIONS
from edgetrain.datasets.options import DataOptions

#: The parameters of commands and functions that name data which are only read.
DATA_PARAMETERS: Final = frozenset(
    {
        *(name for name, annotation in DATA_ANNOTATIONS.items() if Path in list_types(annotation)),
        *("labels_from", "data", "test", "sample", "rows", "inputs", "table", "image", "pictures"),
    }
)
#: The commands and functions that only read the folder in their parameter `model`. Others write there, or
#: need the file next to it that says which examples have trained the model.
READING_MODELS: Final = frozenset({"predict", "predict_in_batches"})
#: The fields of results whose sentences may name a file of the data.
SENTENCES: Final = ("notes", "caveats", "warnings")
#: The endings of the file that describes a YOLO data set, whose images and labels are next to it.
YOLO_ENDINGS: Final = (".yaml", ".yml", ".data")


def takes_address(function: str, parameter: str) -> bool:
    """Return whether a parameter may be an address. `function` is the name of the command's or the API's function."""
    return parameter in DATA_PARAMETERS or (parameter == "model" and function in READING_MODELS)


def list_addresses(name: str, value: Any) -> list[tuple[str, Any]]:
    """Return the addresses in the argument `name`, each after the name of its argument or data option."""
    found: list[tuple[str, Any]] = []
    _change_addresses(name, value, lambda *named: found.append(named))
    return found


def with_copies(arguments: Mapping[str, Any], copies: S3Copies) -> dict[str, Any]:
    """Return the arguments with the path of a copy in place of each address. Raises as `S3Copies.fetch` does."""
    wanted = set[tuple[str, str]]()
    for argument in arguments.items():
        for name, address in list_addresses(*argument):
            bucket, prefix = split_address(address)
            wanted.add((bucket, prefix))
            if name == "yolo" and prefix.lower().endswith(YOLO_ENDINGS):
                wanted.add((bucket, prefix.rpartition("/")[0]))
    # In this order, a folder comes before what is in it.
    paths = {place: copies.fetch("s3://{}/{}".format(*place)) for place in sorted(wanted)}

    def find_copy(name: str, address: Any) -> Any:
        path = paths[split_address(address)]
        return str(path) if name in ("model", "labels_from") else path  # these two are texts, since they may be names

    return {name: _change_addresses(name, value, find_copy) for name, value in arguments.items()}


def call_with_copies(function: Callable[..., Any], unnamed: Sequence[Any], named: Mapping[str, Any]) -> Any:
    """Call a function with copies in place of addresses. They last until it ends, or the iterator that it returns."""
    # This quick look spares all other calls the search for their parameters' names.
    if not any(list_addresses("data", value) for value in (*unnamed, *named.values())):
        return function(*unnamed, **named)
    parameters = inspect.signature(function).parameters
    names = [name for name, one in parameters.items() if one.kind in (one.POSITIONAL_ONLY, one.POSITIONAL_OR_KEYWORD)]
    arguments = dict(zip(names, unnamed, strict=False)) | dict(named)
    data = {name: value for name, value in arguments.items() if takes_address(function.__name__, name)}
    progress = arguments.get("progress", parameters["progress"].default if "progress" in parameters else False)
    with ExitStack() as opened:
        copies = opened.enter_context(closing(S3Copies(choose_reporter(progress or False))))
        copied = with_copies(data, copies)
        result = function(
            *(copied.get(name, value) for name, value in zip(names, unnamed, strict=False)),
            *unnamed[len(names) :],
            **{name: copied.get(name, value) for name, value in named.items()},
        )
        return _yield_within(opened.pop_all(), result) if isinstance(result, Iterator) else _name_copies(result)


def _yield_within(opened: ExitStack, items: Iterator[Any]) -> Iterator[Any]:
    with opened:
        yield from map(_name_copies, items)


def _name_copies(result: Any) -> Any:
    """Return what a call has just made, after replacing the paths of copies in its sentences by their addresses."""
    fields = getattr(result, "__dict__", {})
    for name in SENTENCES:
        if isinstance(sentences := fields.get(name), list | tuple):
            fields[name] = type(sentences)(map(with_addresses, sentences))
    return result


def _change_addresses(name: str, value: Any, change: Callable[[str, Any], Any]) -> Any:
    """Return an argument with its addresses changed. One without any is returned as it is."""
    if isinstance(value, DataOptions):
        given = {option: inner for option, inner in vars(value).items() if option in DATA_PARAMETERS}
        changed = {option: _change_addresses(option, inner, change) for option, inner in given.items()}
        return value if all(changed[option] is given[option] for option in given) else replace(value, **changed)
    # A mapping as `data` may have each client's folder. Any other has cells, which may well be URLs.
    if name == "data" and isinstance(value, Mapping) and any(map(find_scheme, value.values())):
        return {client: _change_addresses(name, place, change) for client, place in value.items()}
    is_paths = isinstance(value, list | tuple) and all(isinstance(item, str | os.PathLike) for item in value)
    if is_paths and any(map(find_scheme, value)):
        return [_change_addresses(name, item, change) for item in value]
    return value if find_scheme(value) is None else change(name, value)
