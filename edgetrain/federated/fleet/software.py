"""The HTTP headers in which a device or a site reports its release of Edgetrain, and the models that it can run.

Devices in a fleet are upgraded at different times, so an earlier release may be unable to run a new model. A device
therefore announces each of its abilities in a header (`edgetrain/clients/device/api.py`). `find_lack` in `rollouts.py`
compares these headers with what the device's model version needs. A missing header means that the ability is missing.

Each ability below is a dict with one header's name and value, so that a device can join them with `|`.
"""

import re
from collections.abc import Mapping
from typing import Final

from edgetrain import __version__, limits

USER_AGENT: Final = f"edgetrain/{__version__}"
#: The header of a device that runs every kind of model. Earlier devices run only detectors.
RUNS_ANY_MODEL: Final = {"X-Models": "any"}
#: The header of a device that has ONNX Runtime.
RUNS_ONNX: Final = {"X-Runtimes": "onnx"}
#: The header of a device that reads the `task.json` of a learner: boosted trees, or a solved linear layer.
RUNS_LEARNERS: Final = {"X-Learners": "any"}
#: The header of a device that encodes columns of free text.
READS_TEXT: Final = {"X-Columns": "text"}
#: The header of a device that averages overlapping boxes, as `average_iou` in a `detector.json` asks.
AVERAGES_BOXES: Final = {"X-Boxes": "averaged"}
#: The header of a device that accepts a `max_detections` above `limits.USUAL_DETECTIONS`.
REPORTS_MANY_OBJECTS: Final = {"X-Objects": "many"}
#: The header of a device that decides classes by a version's thresholds.
APPLIES_THRESHOLDS: Final = {"X-Decisions": "thresholds"}
#: The header of a device that answers with numbers for each step or pixel.
SHAPES_NUMBERS: Final = {"X-Numbers": "shaped"}
#: The name of the header in which a device lists the kinds of input that it reads, such as `logs`, and their features.
#: Commas separate them.
INPUT_KINDS: Final = "X-Inputs"
#: Matches a `User-Agent` such as `edgetrain/1.2.0`, and captures the release, which has the characters of PEP 440. The
#: names of other products may follow after a space.
_NAMED: Final = re.compile(rf"edgetrain/([0-9][0-9A-Za-z.+!-]{{0,{limits.SOFTWARE_CHARACTERS - 1}}})(?: |\Z)")


def software_of(headers: Mapping[str, str]) -> str | None:
    """Return the release of Edgetrain in a request's `User-Agent`. The names in `headers` are in lower case.

    Return None for any other text, which earlier releases and other programs send.
    """
    match = _NAMED.match(headers.get("user-agent", ""))
    return None if match is None else match[1]


def has_headers(headers: Mapping[str, str], wanted: Mapping[str, str]) -> bool:
    """Return whether a request's headers, whose names are in lower case, include the wanted ones."""
    return all(headers.get(name.lower()) == value for name, value in wanted.items())
