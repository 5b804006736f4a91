"""Requests at and beyond each limit.

`python -m tests.helpers.large_requests` prints their outcomes, under a cap on memory and time.
"""

import base64
import io
import json
import resource
import sys
import time
from pathlib import Path

import numpy as np
import psutil
from PIL import Image

from edgetrain import limits
from edgetrain.errors import InputInvalid
from edgetrain.inputs.encoders import CSV
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import JSON, NPY, read_body

VERSIONS = Path(__file__).parents[2] / "web" / "tests" / "golden" / "versions"
#: The further address space, and the processor time, that all requests together may take.
MEGABYTES = 700
SECONDS = 120
HEADER = "Heat,Line,Age,Serviced"
ROW = "81,B,3,2024-01-31"
CELLS = dict(zip(HEADER.split(","), ROW.split(","), strict=True))
LARGE = "input_too_large"
INVALID = "input_invalid"
ANSWERED = "answered"


def instances(*items):
    return json.dumps({"instances": items}, separators=(",", ":"))


def image(side):
    Image.new("RGBA", (side, side)).save(written := io.BytesIO(), "PNG")
    return {"data": base64.b64encode(written.getvalue()).decode()}


def npy_header(shape):
    np.lib.format.write_array_header_1_0(
        written := io.BytesIO(), {"descr": "<f8", "fortran_order": False, "shape": shape}
    )
    return written.getvalue()


def requests():
    """Yield each request's name, task, type, body and expected outcome."""
    others = limits.PREDICTION_OTHER_COLUMNS
    names = "".join(f",c{at}" for at in range(others))
    yield "most rows", "pumps", CSV, "\n".join([HEADER, *[ROW] * limits.PREDICTION_ROWS]), ANSWERED
    yield "most cells", "pumps", CSV, "\n".join([HEADER + names, *[ROW + ",1" * others] * 3_800]), ANSWERED
    words = "\n".join(
        [HEADER + "," * others, *(ROW + "".join(f",{row}x{at}" for at in range(others)) for row in range(900))]
    )
    yield "most different cells", "pumps", CSV, words, ANSWERED
    yield "all separators", "pumps", CSV, "\n".join(["a,b;c\td|e " * others] * 700), INVALID
    for separator in ",;\t|":
        yield (
            f"columns between {separator!r}",
            "pumps",
            CSV,
            f"a{separator}" * 990_000 + "\n" + f"1{separator}" * 990_000,
            LARGE,
        )
    yield "columns between spaces", "pumps", CSV, "a " * 990_000 + "\n" + "1 " * 990_000, INVALID
    yield "columns over many lines", "pumps", CSV, ("1," * 400 + '"\n",') * 4_000, LARGE
    yield "columns in JSON", "pumps", JSON, instances({**CELLS, **dict.fromkeys(map(str, range(300_000)), 0)}), LARGE
    yield "a long number", "pumps", JSON, instances({**CELLS, "Age": "1" * 3_000_000 + ".5e"}), INVALID
    yield "a long negative", "pumps", JSON, instances({**CELLS, "Line": "-" + " " * 3_000_000 + "1\n2"}), ANSWERED
    yield "nesting", "pumps", JSON, "[" * 3_000_000, LARGE
    yield "empty lists", "prices", JSON, instances([[]] * 1_000_000), INVALID
    yield "a text among numbers", "prices", JSON, instances(["x" * 1_000_000, *[1] * 1_000_000]), INVALID
    yield "an array's header", "prices", NPY, npy_header((10**10, 3)), LARGE
    yield "most pixels", "surfaces", JSON, instances(*[image(limits.IMAGE_SIDE)] * 2), ANSWERED
    yield "pixels together", "surfaces", JSON, instances(*[image(limits.IMAGE_SIDE)] * limits.MAX_INSTANCES), LARGE
    yield "a side", "surfaces", JSON, instances(image(limits.IMAGE_SIDE + 1)), LARGE


def main():
    predictors = {task: Predictor(VERSIONS / task) for task in ("pumps", "prices", "surfaces")}
    resource.setrlimit(resource.RLIMIT_AS, (psutil.Process().memory_info().vms + MEGABYTES * 10**6,) * 2)
    resource.setrlimit(resource.RLIMIT_CPU, (SECONDS, SECONDS))
    for name, task, kind, body, expected in requests():
        began = time.process_time()
        outcome = ANSWERED
        try:
            predictors[task].predict(
                read_body(predictors[task], body.encode() if isinstance(body, str) else body, kind)
            )
        except InputInvalid as error:
            outcome = error.code
        sys.stdout.write(json.dumps([name, outcome, expected, round(time.process_time() - began, 2)]) + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    main()
