"""Repeat the user's `edgetrain simulate` command with some options changed, for advice that can be pasted.

`cli/commands/simulate.py` binds `format_changed` to the running command. The advice after a simulation, such as to
train more rounds or to keep the model, then calls it with only the changes.
"""

import json
import shlex
from collections.abc import Mapping
from itertools import count
from pathlib import Path
from typing import Any

from edgetrain.cli.advice import is_typed


def format_changed(context: Any, document: Mapping[str, Any], changes: Mapping[str, Any]) -> str:
    """Return the running command as a line for a shell, with some options changed.

    Args:
        context: Click's context of the running command. Only the options that the user has typed are repeated.
        document: The JSON document of `--input`. Its unchanged fields are passed on standard input.
        changes: The new values, by the options' names in Python, such as `{"rounds": 40}`. None removes an option.
    """
    values = {name: value for name, value in context.params.items() if is_typed(name, context)} | dict(changes)
    if "test_clients" in changes:  # it replaces the other ways to choose the test set
        values |= dict.fromkeys(("test_share", "test_last"))
    # A simulation writes its results into the folder of `--save`, or else into that of `--out`, if there is one.
    folder_option = "out" if values.get("save") is None else "save"
    folder = values.get(folder_option)
    if folder is not None and folder_option not in changes:
        # The next simulation needs a new folder. It is named after the last change: `trial` becomes `trial-rounds`.
        # A folder such as `.` has no name until it is resolved.
        named = Path(folder) if Path(folder).name else Path(folder).resolve()
        stem = f"{named}-{[*changes][-1].replace('_', '-')}"
        candidates = (f"{stem}-{number}" if number > 1 else stem for number in count(1))
        values[folder_option] = next(candidate for candidate in candidates if not Path(candidate).exists())
    # The fields of the document that remain are passed as `--input -`, with a here-string (`<<<`) at the end.
    rest = {name: value for name, value in document.items() if name not in changes}
    values["input_file"] = "-" if rest else None
    options = {option.name: option for option in context.command.params}
    words = ["edgetrain", context.info_name]
    for name, value in values.items():
        # In Click, `opts` are an option's spellings, and `secondary_opts` those of its opposite (`--no-baselines`).
        if isinstance(value, bool):
            flags = options[name].opts if value else options[name].secondary_opts
            words += flags[:1]  # none for a false flag that has no opposite
        elif value is not None:
            # An option with several values is repeated for each.
            items = value if isinstance(value, list | tuple) else [value]
            for item in items:
                words += [options[name].opts[0], str(getattr(item, "value", item))]  # an enum is typed as its value
    return shlex.join(words) + (f" <<< {shlex.quote(json.dumps(rest))}" if rest else "")
