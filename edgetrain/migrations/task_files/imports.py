"""Let a task's code import the modules that earlier manuals showed, and that have moved since."""

import re
import sys
from collections.abc import Iterable
from importlib import import_module
from typing import Final

#: Earlier name -> today's name.
MOVED: Final = {
    "edgetrain.datasets.client_files": "edgetrain.datasets.arrays.client_files",
    "edgetrain.datasets.generated": "edgetrain.datasets.synthetic.writers",
    "edgetrain.datasets.scenes": "edgetrain.datasets.synthetic.scenes",
    **{
        f"edgetrain.tasks.{name}": f"edgetrain.tasks.builtin.{name}"
        for name in ("detection", "digits", "femnist", "photographs", "shakespeare")
    },
}


def provide_moved_modules(sources: Iterable[object]) -> None:
    """Register today's module under each earlier name that a source has. Only `bytes` count as a source."""
    text = b"\n".join(source for source in sources if isinstance(source, bytes))
    for earlier, current in MOVED.items():
        package, _, name = earlier.rpartition(".")
        pattern = rf"{re.escape(package)}(\.|\s+import\s+(\([^)]*|.*)\b){name}\b"
        if earlier not in sys.modules and re.search(pattern.encode(), text):
            sys.modules[earlier] = import_module(current)
            setattr(sys.modules[package], name, sys.modules[earlier])
