"""Measure the pretrained detectors on COCO's images: `python -m benchmarks.accuracy.pretrained FOLDER`.

FOLDER has COCO's layout: `annotations/instances_val2017.json` and `val2017/`. AP is pycocotools', over all classes that
occur in the images. Each detector runs in a process of its own with one thread, as in one of the endpoint's workers.
"""

import argparse
import contextlib
import io
import multiprocessing
import resource
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from pycocotools.coco import COCO
from pycocotools.cocoeval import COCOeval

from benchmarks.tables import add_write_option, markdown, show
from edgetrain import keys
from edgetrain.inputs.images.decoding import read_image
from edgetrain.models.runtime.detector import Detector
from edgetrain.operating.setup.converted_detr import detr_files
from edgetrain.tasks.builtin.objects import pretrained_files

#: AP counts doubtful detections, too.
MIN_SCORE: Final = 0.01
#: Classes of Open Images that COCO has under another name. The other names are compared in lower case.
COCO_NAMES: Final = {
    "Cattle": "cow",
    "Coffee cup": "cup",
    "Computer monitor": "tv",
    "Computer mouse": "mouse",
    "Mug": "cup",
    "Table": "dining table",
}


@dataclass(frozen=True)
class Figures:
    """The results of one detector."""

    classes: int
    ap: float
    ap50: float
    #: Processor seconds for one image, from its file to its boxes.
    seconds: float
    peak_megabytes: float


def measure(model: Path, folder: Path, split: str) -> Figures:
    """Run the detector in the folder `model` on a split of the images."""
    detector = Detector(model)
    with contextlib.redirect_stdout(io.StringIO()):
        truth = COCO(folder / "annotations" / f"instances_{split}.json")
        ids = {category["name"]: number for number, category in truth.cats.items()}
        categories = [ids.get(COCO_NAMES.get(label, label.lower())) for label in detector.spec.labels]
        results = []
        began = time.process_time()
        for number, image in truth.imgs.items():
            decoded = read_image((folder / split / image["file_name"]).read_bytes())
            for found in detector.detect(decoded.rgb, min_score=MIN_SCORE):
                left = found.xmin * decoded.width
                top = found.ymin * decoded.height
                box = [left, top, found.xmax * decoded.width - left, found.ymax * decoded.height - top]
                if (category := categories[found.label]) is not None:
                    results.append({"image_id": number, "category_id": category, "bbox": box, "score": found.score})
        seconds = (time.process_time() - began) / len(truth.imgs)
        peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024 / 1e6
        scores = COCOeval(truth, truth.loadRes(results), "bbox")
        scores.evaluate()
        scores.accumulate()
        scores.summarize()
    return Figures(len(detector.spec.labels), float(scores.stats[0]), float(scores.stats[1]), seconds, peak)


def main() -> None:
    parser = argparse.ArgumentParser("python -m benchmarks.accuracy.pretrained", description=__doc__)
    parser.add_argument("folder", type=Path, metavar="FOLDER", help="COCO's images and annotations.")
    parser.add_argument("--split", default="val2017", help="The split to measure on (default: %(default)s).")
    add_write_option(parser, "docs/predictions.md")
    options = parser.parse_args()
    if not (options.folder / "annotations" / f"instances_{options.split}.json").is_file():
        parser.error(f"{options.folder} has no annotations/instances_{options.split}.json")
    # The server starts before the conversion, so that its children's peak memory does not include it.
    with ProcessPoolExecutor(1, multiprocessing.get_context("forkserver"), max_tasks_per_child=1) as processes:
        processes.submit(int).result()
        models = {"ssd-mobilenet-v2": pretrained_files(), "detr-resnet-50": detr_files(_note)}
        rows = []
        for name, files in models.items():
            with tempfile.TemporaryDirectory() as scratch:
                for file, body in files.items():
                    Path(scratch, file).write_bytes(body)
                got = processes.submit(measure, Path(scratch), options.folder, options.split).result()
            size = f"{len(files[keys.MODEL_FILE]) / 1e6:.0f} MB"
            precisions = (f"{got.ap:.3f}", f"{got.ap50:.3f}")
            rows.append(
                [f"`{name}`", got.classes, size, *precisions, f"{got.seconds:.2f} s", f"{got.peak_megabytes:.0f} MB"]
            )
    head = ["`--model`", "classes", "file", "AP", "AP50", "processor time for an image", "peak memory"]
    show(markdown(head, rows), "pretrained", options.write)


def _note(line: str) -> None:
    print(line, file=sys.stderr)


if __name__ == "__main__":
    main()
