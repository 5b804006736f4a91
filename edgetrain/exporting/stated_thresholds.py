"""State a classifier's thresholds in its folder, for those who run the model with their own code."""

import json
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.common.whole_files import write_files
from edgetrain.contracts import TaskSpec

RULE: Final = (
    "Take the model's probabilities, or compute them from its logits. "
    "The predicted class is the one with the largest probability / threshold. "
    "In a tie it is the one with the smaller threshold."
)


def state_thresholds(folder: Path) -> None:
    """Write the thresholds of a staged folder's `task.json` next to it, if it has any."""
    file = folder / keys.SPEC_FILE
    spec = TaskSpec.model_validate_json(file.read_bytes()) if file.is_file() else None
    if spec is None or spec.thresholds is None:
        return
    stated = {"thresholds": dict(zip(spec.labels, spec.thresholds, strict=True)), "rule": RULE}
    write_files(folder, {keys.THRESHOLDS_FILE: (json.dumps(stated, indent=2) + "\n").encode()})
