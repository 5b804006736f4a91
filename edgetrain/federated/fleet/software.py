"""The version of Edgetrain that a device or a site names in its requests, and what it can run."""

import re
from collections.abc import Mapping
from typing import Final

from edgetrain import __version__, limits

USER_AGENT: Final = f"edgetrain/{__version__}"
#: The header of a device that runs every kind of model. Earlier devices run only detectors.
RUNS_ANY_MODEL: Final = {"X-Models": "any"}
#: The header of a device that has ONNX Runtime.
RUNS_ONNX: Final = {"X-Runtimes": "onnx"}
#: The header of a device that reads the `task.json` of a learner.
RUNS_LEARNERS: Final = {"X-Learners": "any"}
#: The header of a device that encodes columns of free text.
READS_TEXT: Final = {"X-Columns": "text"}
#: The header of a device that reads `average_iou` in a `detector.json`.
AVERAGES_BOXES: Final = {"X-Boxes": "averaged"}
#: The header of a device that decides classes by a version's thresholds.
APPLIES_THRESHOLDS: Final = {"X-Decisions": "thresholds"}
#: The header of a device that answers with numbers for each step or pixel.
SHAPES_NUMBERS: Final = {"X-Numbers": "shaped"}
#: The header in which a device lists the kinds of input that it reads, with commas.
INPUT_KINDS: Final = "X-Inputs"
#: A version has the characters of PEP 440. Other products may follow it.
_NAMED: Final = re.compile(rf"edgetrain/([0-9][0-9A-Za-z.+!-]{{0,{limits.SOFTWARE_CHARACTERS - 1}}})(?: |\Z)")


def software_of(headers: Mapping[str, str]) -> str | None:
    """Return the version in a request's `User-Agent`.

    None for any other text, which earlier versions and other programs send.
    """
    match = _NAMED.match(headers.get("user-agent", ""))
    return None if match is None else match[1]


def has_headers(headers: Mapping[str, str], wanted: Mapping[str, str]) -> bool:
    """Return whether a request's headers, whose names are in lower case, include the wanted ones."""
    return all(headers.get(name.lower()) == value for name, value in wanted.items())
