"""A federated model of each kind gives the answers of Keras's own `predict` at every entrance."""

import csv
import io
import json
import re
import subprocess

import numpy as np
import pandas as pd
import pytest
from PIL import Image
from playwright.sync_api import expect
from scipy.special import softmax

import edgetrain
from edgetrain.contracts import DetectorSpec
from edgetrain.models.detection.anchors import ssd_anchors
from edgetrain.models.detection.centres import read_answer
from edgetrain.models.detection.detections import detections_of
from edgetrain.models.inference.predictor import Predictor
from tests.helpers.browser.predict_page import PredictPage, look_at
from tests.helpers.browser.site import SCREENS
from tests.helpers.browser.trained_cases import CASES
from tests.helpers.fakes.site_data import real
from tests.helpers.forks.commands import forked_edgetrain

CLOSE = 2e-4
CORNERS = """boxes => boxes.map((box) => {
    const [left, top, width, height] = ["left", "top", "width", "height"].map((side) => parseFloat(box.style[side]) / 100);
    return [left, top, left + width, top + height];
})"""  # noqa: E501


def command(*words, stream="stdout"):
    done = subprocess.run([*forked_edgetrain(), *map(str, words)], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return getattr(done, stream)


@pytest.fixture(scope="module")
def deployment(site):
    return edgetrain.connect(data_dir=site.api.cloud.data_dir, progress=False)


@pytest.fixture(scope="module")
def token(deployment):
    deployment.users.add("line", "predict")
    return deployment.users.token("line")


@pytest.fixture(scope="module")
def device(deployment, tmp_path_factory):
    folder = tmp_path_factory.mktemp("device")
    invited = deployment.devices.enrol("line-1")
    command("device", "enrol", "--api", invited.api, "--code", invited.code, "--folder", folder)
    return folder


def stretched(file, side):
    """Scale an image with Pillow alone, first along x."""
    with Image.open(file) as image:
        narrow = image.convert("RGB").resize((side, image.height), Image.Resampling.BILINEAR)
        return np.asarray(narrow.resize((side, side), Image.Resampling.BILINEAR), np.float32)


def encoded(rows, columns):
    """Encode rows with pandas alone."""
    inputs = []
    for column in columns.columns:
        cells = rows[column.name]
        inputs += (
            [cells == value for value in column.values] if hasattr(column, "values") else [cells.fillna(column.mean)]
        )
        inputs += [cells.isna()] * column.gaps
    return np.stack(inputs, 1).astype(np.float32)


def by_keras(deployment, name, case, result, folder):
    """Return a row of probabilities for each instance; for a detector, rows of label, score and box."""
    model = result.keras_model()
    if case.files[0].suffix == ".csv":
        x = encoded(pd.read_csv(case.files[0]), deployment.task(name).columns)
        assert sorted(x.tolist()) == sorted(deployment.examples(name)[0].tolist())
        return softmax(model.predict(x, verbose=0), axis=1).tolist()  # a generated network ends with logits
    answers = model.predict(np.stack([stretched(file, model.input_shape[1]) for file in case.files]), verbose=0)
    if answers.ndim == 2:
        return answers.tolist()
    deployment.models.download(name, folder)
    spec = DetectorSpec.model_validate_json((folder / "detector.json").read_bytes())
    anchors = ssd_anchors(spec.decoder.anchors, spec.input.height, spec.input.width)
    return [[one.row() for one in detections_of(read_answer(answer), anchors, spec)] for answer in answers]


def numbers_in(answer, labels):
    if "objects" in answer:
        return [[labels.index(one["label"]), one["score"], *one["box"]] for one in answer["objects"]]
    assert answer["label"] == max(labels, key=answer["probabilities"].get)
    return [answer["probabilities"][label] for label in labels]


def numbers_in_csv(text, labels):
    rows = [*csv.DictReader(io.StringIO(text))]
    if "xmin" not in rows[0]:
        return [[float(row[label]) for label in labels] for row in rows]
    found = {row["file"]: [] for row in rows}
    for row in filter(lambda row: row["prediction"], rows):
        box = [float(row[name]) for name in ("score", "xmin", "ymin", "xmax", "ymax")]
        found[row["file"]].append([labels.index(row["prediction"]), *box])
    return [*found.values()]


def by_api(site, token, name, files):
    for file in files:
        kind = {".csv": "text/csv", ".png": "image/png", ".jpg": "image/jpeg"}[file.suffix]
        headers = {"Authorization": f"Bearer {token}", "Content-Type": kind}
        reply = site.api.request("POST", f"/predictions?task={name}", data=file.read_bytes(), headers=headers)
        assert (reply.status_code, reply.headers.get("X-Model-Version")) == (200, "1"), reply.text
        yield from reply.json()["predictions"]


def by_device(device, name, files, folder):
    folder.mkdir()
    for number, file in enumerate(files):
        (folder / f"{number:02}{file.suffix}").write_bytes(file.read_bytes())
    printed = command("device", "run", "--task", name, "--input", folder, "--once", "--folder", device)
    return map(json.loads, printed.splitlines())


def type_on_device(page, file, row):
    """Type a row of a table into the form, and let the device answer it."""
    cells = pd.read_csv(file, dtype=str, keep_default_na=False).iloc[row]
    page.run_on("this device")
    page.type({name: text for name, text in cells.items() if page.field(name).count()})
    page.answered("Answered by version 1 on this device")


def check_browser(page, files, labels, expected):
    """Compare the saved probabilities, or the boxes that are drawn."""
    if files[0].suffix == ".csv":
        page.choose(files[0])
        page.answered("rows.csv answered by version 1 on the service")
        np.testing.assert_allclose(page.numbers(len(labels)), expected, atol=CLOSE)
        type_on_device(page, files[0], 0)
        np.testing.assert_allclose(page.numbers(len(labels)), expected[:1], atol=CLOSE)
        return
    for file, right in zip(files, expected, strict=True):
        page.page.reload()
        page.run_on("this device")
        page.choose(file)
        page.answered("version 1 on this device")
        # Browsers decode a JPEG slightly differently.
        close = CLOSE if file.suffix == ".png" else 0.01
        if np.ndim(right) == 1 and len(right):
            np.testing.assert_allclose(page.numbers(len(labels)), [right], atol=close)
        else:
            boxes = page.page.locator("#at-predict .box").evaluate_all(CORNERS)
            assert len(boxes) == len(right)
            assert all(any(np.allclose(box, one[2:], atol=close + 1e-3) for box in boxes) for one in right)


@pytest.mark.parametrize("name", CASES)
def test_every_entrance_gives_the_answers_of_keras(site, see, deployment, token, device, name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    case = CASES[name](name, tmp_path)
    deployment.import_data(case.task, **case.data)
    result = deployment.federate(name, **case.run).wait()
    deployment.models.promote(name)
    deployment.models.rollout(name, 1)
    expected = by_keras(deployment, name, case, result, tmp_path / "model")
    assert len({str(one) for one in expected}) > len(expected) / 2  # the answers depend on the input

    served = deployment.predict(name, case.files)
    labels = served.labels
    entrances = {
        "Python": served.values.tolist()
        if served.objects is None
        else [[one.row() for one in row] for row in served.objects],
        "predict": numbers_in_csv(command("predict", name, *case.files, "--data-dir", site.api.cloud.data_dir), labels),
        "API": [numbers_in(answer, labels) for answer in by_api(site, token, name, case.files)],
        "device": [numbers_in(answer, labels) for answer in by_device(device, name, case.files, tmp_path / "seen")],
    }
    for entrance, answers in entrances.items():
        for answer, right in zip(answers, expected, strict=True):
            np.testing.assert_allclose(answer, right, atol=CLOSE, err_msg=entrance)
    page = PredictPage(see(**SCREENS["phone"]).page, site.url, name)
    check_browser(page, case.files[:6], labels, expected if len(case.files) == 1 else expected[:6])


def test_a_house_at_latitude_0_gets_its_note_at_every_entrance(
    site, see, deployment, token, device, tmp_path, monkeypatch
):
    houses = pd.read_csv(real("tables/houses.csv.xz"))
    monkeypatch.chdir(tmp_path)
    known = houses[::2]
    new = houses[1::2]
    file = tmp_path / "new.csv"
    new[:2].assign(lat=[47.5, 0]).to_csv(file, index=False)
    deployment.import_data("houses", data=known, label_column="price", clients=2, model="trees")
    result = deployment.federate("houses", rounds=2).wait()
    deployment.models.promote("houses")
    deployment.models.rollout("houses", 1)
    remark = "lat is far outside the training data (about 47.2 to 47.9 in a sample)"
    for found in (result.predict(file), deployment.predict("houses", file), deployment.models.predict("houses", file)):
        assert found.notes == (f"{remark}: {file}, line 3",)
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "text/csv"}
    reply = site.api.request("POST", "/predictions?task=houses", data=file.read_bytes(), headers=headers)
    assert reply.json()["notes"] == [f"{remark}: the body, line 3"]
    for words in (
        ("predict", "houses", file, "--data-dir", site.api.cloud.data_dir),
        ("device", "run", "--task", "houses", "--input", file, "--once", "--folder", device),
    ):
        assert re.search(f"{re.escape(remark)}: .*new.csv, line 3", command(*words, stream="stderr"))
    page = PredictPage(see(**SCREENS["phone"]).page, site.url, "houses")
    notes = page.page.get_by_role("list", name="Notes")
    page.press("Fill in a sample")
    page.press("Predict")
    page.answered("Answered by version 1 on the service")
    assert known["price"].quantile(0.1) < page.numbers(1)[0][0] < known["price"].quantile(0.9)
    expect(notes).to_have_count(0)
    look_at(page, "sample")
    page.choose(file)
    expect(notes).to_contain_text(f"{remark}: new.csv, line 3.")
    type_on_device(page, file, 1)
    expect(notes).to_contain_text(f"{remark}.")
    deployment.models.download("houses", tmp_path / "model")
    outliers = Predictor(tmp_path / "model").predict(encoded(new, deployment.task("houses").columns)).outliers
    assert sum(one.rows for one in outliers) < len(new) / 200
