"""Write the running simulation's command again, with other options."""

import json
import shlex
from collections.abc import Mapping
from itertools import count
from pathlib import Path
from typing import Any

from edgetrain.cli.advice import is_typed


def format_changed(context: Any, document: Mapping[str, Any], changes: Mapping[str, Any]) -> str:
    """Return the command of Click's `context` with these changes; None removes an option.

    `document` is what `--input` had.
    """
    values = {name: value for name, value in context.params.items() if is_typed(name, context)} | dict(changes)
    if "test_clients" in changes:  # it replaces the other ways to choose the test set
        values |= dict.fromkeys(("test_share", "test_last"))
    kept = "out" if values.get("save") is None else "save"
    if (out := values.get(kept)) is not None and kept not in changes:  # it has to be a new folder
        named = Path(out) if Path(out).name else Path(out).resolve()
        stem = f"{named}-{[*changes][-1].replace('_', '-')}"
        candidates = (f"{stem}-{number}" if number > 1 else stem for number in count(1))
        values[kept] = next(one for one in candidates if not Path(one).exists())
    rest = {name: value for name, value in document.items() if name not in changes}
    values["input_file"] = "-" if rest else None
    options = {option.name: option for option in context.command.params}
    words = ["edgetrain", context.info_name]
    for name, value in values.items():
        if isinstance(value, bool):
            words += (options[name].opts if value else options[name].secondary_opts)[:1]
        elif value is not None:
            for one in value if isinstance(value, list | tuple) else [value]:
                words += [options[name].opts[0], str(getattr(one, "value", one))]
    return shlex.join(words) + (f" <<< {shlex.quote(json.dumps(rest))}" if rest else "")
