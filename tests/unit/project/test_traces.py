"""The search of a cloud for boxes finds every notation, and does not mistake unrelated numbers for a box."""

import base64
import gzip
import json

import pytest

from edgetrain.datasets.synthetic.scenes import GeneratedScenes
from tests.helpers.cloud.traces import Traces

CORNERS = {"xmin": 44, "ymin": 0, "xmax": 60, "ymax": 30}
COCO = json.dumps({"id": 7, "bbox": [44, 0, 16, 30]}, indent="\t")


@pytest.fixture(scope="module")
def traces():
    traces = Traces(list(GeneratedScenes(2, seed=1, cameras=1)), 48)
    traces.add_boxes([(0.22, 0, 0.3, 0.15), (0.5, 0.25, 0.99, 0.75)], 200, 200)
    return traces


@pytest.mark.parametrize(
    "text",
    [
        pytest.param(COCO, id="COCO"),
        pytest.param(json.dumps(json.dumps(COCO)), id="escaped twice, as in an execution"),
        pytest.param(base64.b64encode(gzip.compress(COCO.encode(), mtime=0)).decode(), id="packed"),
        pytest.param("\r\n".join(f"<{name}>{value}</{name}>" for name, value in CORNERS.items()), id="Pascal VOC"),
        pytest.param("0 0.26 0.075 0.08 0.15", id="YOLO"),
        pytest.param("[0, 0.93, 0.5, 0.25, 0.9903, 0.75]", id="a detection"),
        pytest.param("Box(label=0, xmin=44.0, ymin=0.0, width=16.0, height=30.0)", id="a log line"),
        pytest.param(json.dumps({name: {"N": str(value)} for name, value in CORNERS.items()}), id="DynamoDB's map"),
        pytest.param(json.dumps({"L": [{"N": str(value)} for value in CORNERS.values()]}), id="DynamoDB's list"),
        pytest.param("top,left,bottom,right\n0,44,30,60", id="CSV in another order"),
    ],
)
def test_a_box_is_found_in_every_notation(traces, text):
    assert traces.found_in([("here", text.encode())]) == {("here", "box")}


def test_dates_and_lengths_in_headers_are_no_box(traces):
    date = "Wed, 30 Dec 2026 14:19:44 GMT"
    reply = {
        "AllHttpHeaders": {"Date": [date], "x-amzn-Remapped-Content-Length": ["0"]},
        "HttpHeaders": {"Connection": "keep-alive", "Content-Length": "16", "Date": date},
    }
    assert traces.found_in([("here", json.dumps(reply).encode())]) == set()


def test_shares_of_an_image_are_not_compared_with_the_margin_of_pixels(traces):
    assert traces.found_in([("here", b"[0.52, 0.21, 1.02, 0.78]")]) == set()
