"""Say in words whether the `model.onnx` of a trainer's version has the trainer's results.

A user's trainer is measured in its own framework, but endpoints and devices run the ONNX file that it exports. The two
can disagree, typically because the input is prepared differently. An `OnnxCheck` records their comparison.

A *trainer* is a user's own training code. Its export is *attached* to a version after that was published, so the
version's stored `Manifest`, the list of its files, lacks it. A *caveat* is a sentence that warns the user. The model's
registry, the API and roll-outs read it with `read_onnx_caveats`. Simulations and evaluations have just made their own
check, and call `describe_difference`.
"""

from collections.abc import Callable
from typing import Final

from pydantic import ValidationError

from edgetrain import keys
from edgetrain.common.text.figures import counted
from edgetrain.common.text.warning_label import WARNING
from edgetrain.contracts import Manifest
from edgetrain.contracts.onnx_checks import OnnxCheck
from edgetrain.errors import DataInvalid, ObjectNotFound
from edgetrain.models.scoring.metric_words import format_apart, name_metric

UNMEASURED: Final = (
    f"The served {keys.ONNX_FILE} has not been measured on labelled examples, so it may differ from the trainer: try "
    "`edgetrain evaluate FILE.py --data DIR`."
)
DIFFERS: Final = f"{WARNING}the served {keys.ONNX_FILE} differs from the trainer"


def describe_difference(check: OnnxCheck | None) -> tuple[str, ...]:
    """Return one caveat if an export differs from its trainer, and an empty tuple if it agrees or was not measured."""
    if check is None or not check.differs:
        return ()
    figures = ""
    # The version of a private run stores no scores. `format_apart` formats the two values so that they look different.
    if (scores := check.scores) is not None:
        served, trainer = format_apart(scores.metric, scores.served, scores.trainer)
        metric = name_metric(scores.metric)
        if scores.metric == "ap50":
            metric += " above the threshold"
        figures = (
            f": on the same {counted(scores.examples, 'example')}, its {metric} is {served}, "
            f"and the trainer's {trainer}"
        )
    remedy = "the exported graph prepares its input as the trainer does"
    if check.has_image_input:
        remedy = (
            "`image_input` prepares an image as the trainer does, and that `labels` are in the order of its classes"
        )
    if check.has_text_input:
        remedy = "the graph gets a text's tokens and their mask as the trainer does, with the length in `text_input`"
    return (f"{DIFFERS}{figures}. Check that {remedy}.",)


def read_onnx_caveats(manifest: Manifest, get: Callable[[str], bytes]) -> tuple[str, ...]:
    """Return the caveat about a version's attached `model.onnx`, if it needs one.

    `get` returns the bytes stored at a key. `manifest` has to come from `add_attached_onnx`, because only that one
    lists the attached files. A version without an export gets no caveat.
    """
    if not any(entry.name == keys.ONNX_SPEC_FILE for entry in manifest.files):
        return ()
    check = read_onnx_check(manifest, get)
    return (UNMEASURED,) if check is None or check.differs is None else describe_difference(check)


def read_onnx_check(manifest: Manifest, get: Callable[[str], bytes]) -> OnnxCheck | None:
    """Return the finding about a version's latest export, or None. Raises `DataInvalid` if it is damaged."""
    key = keys.onnx_check(manifest.task, manifest.version)
    try:
        return OnnxCheck.model_validate_json(get(key))
    except ObjectNotFound:
        return None
    except ValidationError as error:
        raise DataInvalid(f"{key} is damaged, or of a later release: {error.errors()[0]['msg']}") from error
