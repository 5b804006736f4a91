"""Show what a detector has lost by its conversion to int8."""

from typing import TYPE_CHECKING, Final

from edgetrain.cli import console

if TYPE_CHECKING:
    from edgetrain.documents.models import Int8Document

#: The metrics' keys -> their headings. Both are average precisions from 0 to 1: at an overlap of 50 %, and COCO's mean.
NAMES: Final = {"ap50": "AP50", "ap": "AP"}
#: The largest loss that is usual, in percentage points.
USUAL_LOSS: Final = 2


def show(result: "Int8Document") -> None:
    """Print both models' scores, and a warning if int8 has lost more than usual."""
    # There were only images for calibrating the conversion, and no others with boxes on which to test it.
    if not result.test_pictures:
        console.note(
            "Its AP was not measured, because no other images have boxes: give --pictures a folder in COCO, "
            "VOC or YOLO format."
        )
    else:
        metrics_by_model = {"float": result.float_metrics, "int8": result.metrics}
        rows = [(name, *(f"{metrics[metric]:.3f}" for metric in NAMES)) for name, metrics in metrics_by_model.items()]
        console.table((f"{result.test_pictures:,} test images", *NAMES.values()), rows, right=(*NAMES.values(),))
        lost = {name: round(100 * (result.float_metrics[key] - result.metrics[key]), 1) for key, name in NAMES.items()}
        large_losses = [f"{points} points of {name}" for name, points in lost.items() if points > USUAL_LOSS]
        if large_losses:
            console.note(
                f"Warning: int8 loses {' and '.join(large_losses)}, more than {USUAL_LOSS}. "
                "Calibrate it on more typical images with --pictures DIR, or use the float model. "
                "On few test images, the difference may be chance."
            )
    console.note("It was run on this machine's processor: no accelerator was tried.")
