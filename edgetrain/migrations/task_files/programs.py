"""Recognise that a new build only repeats a stored program of an earlier release.

Such a build has other bytes, so sites would have to approve it, and clients of 0.8 could not read its `task.json`.
"""

from collections.abc import Mapping
from typing import Any, Final

import numpy as np

from edgetrain import keys
from edgetrain.contracts import TaskSpec
from edgetrain.federated import weights

#: Releases have come to derive these fields, and those of `input_spec`, from unchanged sources.
LATER_FIELDS: Final = ("plan", "label_scale", "non_negative", "run_defaults", "training_defaults")
LATER_INPUT_FIELDS: Final = ("range", "names", "label_column", "from_arrays")


def may_be_kept(stored: TaskSpec, built: TaskSpec) -> bool:
    """Return whether a stored `task.json` is from an earlier release, and says what that of a new build says."""
    return stored.format == 1 and _describe(stored, stored) == _describe(built, stored)


def has_same_model(
    stored: Mapping[str, bytes], built: Mapping[str, bytes], specs: tuple[TaskSpec, TaskSpec], *, has_same_sources: bool
) -> bool:
    """Return whether two programs whose specs pass `may_be_kept` have the same model, by their files.

    Even the same sources may give another model, because they can read anything. Its first weights show that.
    """
    old, new = specs
    if not has_same_sources:
        is_same_spec = _describe(old, new) == _describe(new, new)
        if not is_same_spec or stored[old.program_file] != built[new.program_file]:
            return False
    if stored[keys.WEIGHTS_FILE] == built[keys.WEIGHTS_FILE]:
        return True
    before, now = (weights.decode(files[keys.WEIGHTS_FILE]) for files in (stored, built))
    # Another release of TensorFlow may round differently.
    return before.keys() == now.keys() and all(np.allclose(before[name], now[name], atol=1e-6) for name in before)


def _describe(spec: TaskSpec, like: TaskSpec) -> dict[str, Any]:
    """Return a spec's fields, without those that depend on the release, or that are later ones which `like` lacks."""
    lacking = [name for name in LATER_FIELDS if not getattr(like, name)]
    lacking_input = [name for name in LATER_INPUT_FIELDS if not getattr(like.input_spec, name)]
    return {name: value for name, value in spec if name not in ("format", "frozen", *lacking)} | {
        "input_spec": spec.input_spec.model_dump(mode="json", exclude={*lacking_input}),
        # A detector names the function that resizes its images, which has moved.
        "preprocessing": {
            name: value for name, value in spec.preprocessing.items() if (spec.kind, name) != ("detection", "resize")
        },
    }
