"""Join the data options of a call, which may be keywords or `DataOptions`, and check them for data in memory.

*Data options* say where data are and how to read them, as `label_column` does. *Data in memory* are arrays or
DataFrames, as opposed to files.
"""

import os
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from edgetrain.common.options import suggest_keyword
from edgetrain.datasets.formats import check_pairs, list_combinable
from edgetrain.datasets.option_fields import DATA_OPTIONS
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError


def merge_options(data: Any, keywords: Mapping[str, Any]) -> tuple[Any, DataOptions]:
    """Separate a call's data in memory from its data options.

    Args:
        data: The argument `data`: `DataOptions`, a path, which becomes the option `files`, or data in memory.
        keywords: The data options that the call has as keywords. They override those in `data`.

    Returns:
        The data in memory, or None if there are none; and all options.

    Raises:
        UsageError: a keyword is not a data option, or the data are named twice.
    """
    if unknown := [name for name in keywords if name not in DATA_OPTIONS]:
        name = unknown[0]
        # A misspelt `data` or `test` also ends up among these keywords.
        hint = suggest_keyword(name, (*DATA_OPTIONS, "data", "test")) or "expected those of edgetrain.DataOptions"
        raise UsageError(f"{name} is not an option of the data: {hint}")
    options = DataOptions()
    if isinstance(data, DataOptions):
        options = data
        data = None
    options = replace(options, **{name: value for name, value in keywords.items() if value is not None})
    for name in ("csv", "files"):
        if (value := getattr(options, name)) is None:
            continue
        if data is not None:
            raise UsageError(f"{name}= names the data a second time: expected them only once")
        if not isinstance(value, str | os.PathLike):  # DataFrames: they leave the options, which name only files
            data = value
            # The annotation is only for the type checker, which cannot know the field's name.
            cleared: dict[str, Any] = {name: None}
            options = replace(options, **cleared)
    if isinstance(data, str | os.PathLike):
        return None, replace(options, files=Path(data))
    return data, options


def attach_options(data: Any, keywords: Mapping[str, Any]) -> Any:
    """Return the data with these keywords as one `DataOptions`, or as they are without keywords.

    A public function can then pass both on as one argument. Data in memory travel in the option `csv`, from which the
    receiver's `merge_options` takes them again.

    Raises as `merge_options` does.
    """
    if not keywords:
        return data
    in_memory, options = merge_options(data, keywords)
    return options if in_memory is None else replace(options, csv=in_memory)


def check_frame_options(options: DataOptions) -> None:
    """Raise `UsageError` for an option that tables in memory cannot have, or that contradicts another."""
    for name in options.given():
        if name not in list_combinable("csv"):
            raise UsageError(f"{name}= is not for tables, and the data are DataFrames: leave it out")
    for name in ("encoding", "sheet"):
        if getattr(options, name) is not None:
            raise UsageError(f"{name}= is not for tables in memory: pass it to the function that reads the file")
    if options.labels_from is not None:
        raise UsageError("labels_from= is not for tables in memory: expected a column of labels, and label_column=")
    check_pairs(options)
