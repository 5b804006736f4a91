"""The tab Predict on a phone: the service and the device answer as Python's predictor does.

Screenshots are in build/e2e/.
"""

import re
from pathlib import Path

import numpy as np
import pytest
from PIL import Image
from playwright.sync_api import expect

import edgetrain
from edgetrain import keys
from edgetrain.clients.device.folders import Files
from edgetrain.contracts import TaskSpec
from edgetrain.errors import HubUnavailable, UsageError
from edgetrain.federated.learners.registry import create_learner
from edgetrain.inputs.tables.matching import find_columns
from edgetrain.models.inference.predictor import Predictor
from edgetrain.models.inference.reading import read_file, read_instances
from edgetrain.tasks.builtin import objects
from tests.helpers.browser.detectors import make_live
from tests.helpers.browser.page import overlap
from tests.helpers.browser.predict_page import PLACES, VERSIONS, look_at, phone, serve_version, served, serving
from tests.helpers.browser.views import axe
from tests.helpers.entrances import ask_device

__all__ = ["phone", "served"]  # fixtures

ROW = {"Heat": "81,5 °C", "Line": "<i>C</i>", "Age": "", "Serviced": "2024-02-01"}


def python(task, given):
    predictor = Predictor(VERSIONS / task)
    inputs = read_file(predictor, given) if isinstance(given, Path) else read_instances(predictor, given)
    return predictor.predict(inputs).values.reshape(-1, len(predictor.interface.labels))


@pytest.mark.parametrize("where", PLACES)
def test_a_form(phone, watch, where):
    watch.expect("400")
    page = phone("pumps")
    page.run_on(where)
    page.type({**ROW, "Age": "1,234"})
    expect(page.field("Age")).to_have_accessible_description(re.compile("may be 1.234 or 1234"))
    page.type({"Age": "old"})
    example = " such as 1250.5" if where == "this device" else ""
    expect(page.field("Age")).to_have_accessible_description(
        f"A number The model cannot read this: Age is 'old': expected a number{example}."
    )
    expect(page.field("Age")).to_be_focused()
    look_at(page, "refused")

    page.type(ROW)
    page.answered(f"Answered by version 1 on {where}.")
    (expected,) = python("pumps", [ROW])
    bars = page.page.get_by_role("list", name="Probabilities").get_by_role("listitem")
    ranked = sorted(zip(expected, ("fine", "<b>worn</b>", "=broken"), strict=True), reverse=True)
    expect(bars).to_have_text([f"{label}{100 * share:.0f} %" for share, label in ranked])
    assert axe(page.page) == []
    look_at(page, "form")
    assert len(phone.sent) == (3 if where == "the service" else 0)

    page.field("Age").press_sequentially("3")
    expect(bars).to_have_count(0)
    page.press("Fill in a sample")
    expect(page.field("Heat")).to_have_value("70")


@pytest.mark.parametrize("where", PLACES)
def test_arrays_and_images(phone, image_files, tmp_path, where):
    page = phone("activity")
    page.run_on(where)
    window = np.random.default_rng(0).normal(size=(12, 2)).tolist()
    page.type({"Numbers as JSON": str(window)})
    page.answered(f"on {where}")
    np.testing.assert_allclose(page.numbers(3), python("activity", [window]), atol=1e-5)
    look_at(page, "steps")

    page = phone("prices")  # the switch stays as it is
    page.type({"Numbers as JSON": "[2, 54.5, 1]"})
    page.answered(f"on {where}")
    np.testing.assert_allclose(page.numbers(2), python("prices", [[2, 54.5, 1]]), rtol=1e-5)
    look_at(page, "numbers")

    with Image.open(image_files["chelsea"]) as cat:
        cat.save(small := tmp_path / "small.png")
        (turned := Image.Exif())[0x0112] = 6
        cat.resize((4032, 3024)).transpose(Image.Transpose.ROTATE_90).save(large := tmp_path / "large.jpg", exif=turned)
    for task, file, tolerance in (("shades", small, 1e-5), ("surfaces", large, 5e-3)):
        page = phone(task)
        page.choose(file)
        page.answered(f"on {where}")
        np.testing.assert_allclose(page.numbers(3), python(task, file), atol=tolerance)
    look_at(page, "picture")
    assert len(phone.sent) == (4 if where == "the service" else 0)


def saved_files(folder):
    """Write seeded tables and images as people save them.

    Yield each with its task, and what all entrances say if they refuse it.
    """
    draws = np.random.default_rng(64)
    rows = [
        f"{heat:.3f};{'AB'[at % 2]};{at or 'None'};0{at + 1}.02.2024"
        for at, heat in enumerate(draws.uniform(60, 90, 5))
    ]
    table = "\n".join(["Heat;Line;Age;Serviced", *(row.replace(".", ",", 1) for row in rows)])
    for name, text, encoding, refusal in (
        ("german", table, "utf-8-sig", None),
        ("titled", f"Größen im Mai\r\n\r\n{table}\n# geprüft\n".replace(";B;", ";Süd;"), "windows-1252", None),
        (
            "moments",
            "Heat,Line,Age,Serviced\n70,A,1.250,1706774400000\n71,average,,2024-02-01 06:00:00+00",
            "utf-16",
            None,
        ),
        (
            "doubtful",
            'Heat,Line,Age,Serviced\n70,A,"1,250",2024-02-01\n',
            "utf-8",
            "line 2: Age is '1,250', which may be 1.25 or 1250",
        ),
        (
            "time",
            "Heat,Line,Age,Serviced\n70,A,1,06:00\n",
            "utf-8",
            "line 2: Serviced is '06:00': expected a date with this time",
        ),
    ):
        (folder / f"{name}.csv").write_bytes(text.encode(encoding))
        yield "pumps", folder / f"{name}.csv", refusal
    for name, pixels in (
        ("deep.png", draws.integers(0, 1024, (30, 50), np.uint16)),
        ("clear.png", draws.integers(0, 2, (30, 50, 4), np.uint8) * 255),
        ("stray.jpg", draws.integers(0, 255, (32, 48), np.uint8)),
    ):
        Image.fromarray(pixels).save(file := folder / name)
        file.write_bytes(file.read_bytes().replace(b"\xff\xdb", b"\0\xff\xdb", name == "stray.jpg"))
        yield "shades", file, None


def test_trees_answer_as_their_learner_by_every_entrance(site, phone, tmp_path):
    rng = np.random.default_rng(0)
    file = tmp_path / "rows.csv"
    cells = zip(rng.choice(["", *"012345"], 300), rng.choice(["", *"ABC"], 300), strict=True)
    rows = [f"{heat},{line},{int(heat or 7) + 3 * (line in 'B') + rng.random():.2f}" for heat, line in cells]
    file.write_text("\n".join(["heat,line,label", *rows]))
    options = {"model": "trees", "clients": 1, "rounds": 5, "processes": 1, "folder": tmp_path / "out"}
    forest = edgetrain.simulate(tmp_path / "forest.py", data=file, baselines=False, **options).weights
    (folder,) = (one.parent for one in (tmp_path / "out" / "models").rglob(keys.SELF_TEST_FILE))
    edges = np.unique(forest["threshold"])[:-1]
    heats = ["", *(f"{one:.12f}" for one in (*edges, *np.nextafter(edges, np.inf)))]
    file.write_text("\n".join(["heat,line,id", *(f"{heat},{line},1" for heat in heats for line in ["", *"ABZ"])]))
    spec = TaskSpec.model_validate_json((folder / keys.SPEC_FILE).read_bytes())
    predictor = Predictor(folder)
    wanted = create_learner(spec).infer(forest, find_columns(spec).encode(read_file(predictor, file), alone=True))
    assert len(np.unique(wanted)) > 8
    np.testing.assert_allclose(edgetrain.predict(folder, file).values, wanted, atol=1e-5)
    files = {name: (folder / name).read_bytes() for name in (keys.MODEL_FILE, keys.SPEC_FILE, keys.SELF_TEST_FILE)}
    with serving(site, {"forest": files}):
        page = phone("forest")
        page.choose(file)
        page.answered("rows.csv answered by version 1 on the service")
        np.testing.assert_allclose(page.numbers(1), wanted, atol=1e-4)
        page.run_on("this device")
        # A row for each heat, with the lines in turn.
        for at, heat in enumerate(heats):
            line = ["", *"ABZ"][at % 4]
            page.type({"heat": heat, "line": line})
            page.answered("Answered by version 1 on this device")
            np.testing.assert_allclose(page.numbers(1)[0], wanted[4 * at + at % 4], atol=1e-4)


def test_one_table_of_files_gets_equal_answers_by_every_entrance(site, phone, watch, tmp_path):
    watch.expect("400")
    token = site.api.token_of(site.api.new_client("edgetrain/predict"))
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/octet-stream"}
    for task, file, refusal in saved_files(tmp_path):
        reply = site.api.request("POST", f"/predictions?task={task}", data=file.read_bytes(), headers=headers).json()
        lines, messages = ask_device(Predictor(VERSIONS / task), Files(file, is_watched=False))
        if refusal is None:
            wanted = edgetrain.predict(VERSIONS / task, file).values
            for answers in (reply["predictions"], lines):
                np.testing.assert_allclose([[*one["probabilities"].values()] for one in answers], wanted, atol=1e-6)
        else:
            with pytest.raises(UsageError, match=refusal):
                edgetrain.predict(VERSIONS / task, file)
            assert (refusal in reply["error"]["message"], refusal in messages[0], lines) == (True, True, [])
        page = phone(task)
        # Only an image can stay on the device.
        for where in PLACES if task == "shades" else PLACES[:1]:
            page.run_on(where)
            page.choose(file)
            if refusal is None:
                page.answered(f"{file.name} answered by version 1 on {where}")
                np.testing.assert_allclose(page.numbers(3), wanted, atol=1e-5, err_msg=f"{file.name} on {where}")
            else:
                expect(page.page.get_by_role("alert").filter(has_text=refusal)).to_be_visible()


@pytest.mark.parametrize("where", PLACES)
def test_the_menus_say_how_rows_are_written(phone, watch, where):
    watch.expect("400")
    page = phone("pumps")
    page.run_on(where)
    is_sent = where == "the service"
    page.type({**ROW, "Age": "1,250", "Serviced": "02/13/2024" if is_sent else "2024-02-13"})
    expect(page.field("Age")).to_have_accessible_description(re.compile("or a choice of the decimal mark"))
    page.field("Decimal mark").select_option("comma")
    if is_sent:
        page.field("Order of dates").select_option("month-first")
    page.answered(f"on {where}")
    np.testing.assert_allclose(
        page.numbers(3), python("pumps", [{**ROW, "Age": 1.25, "Serviced": "2024-02-13"}]), atol=1e-5
    )


def test_a_generated_classifier_on_a_pretrained_network(site, phone, image_files, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("chelsea", "coffee"):
        (folder := tmp_path / "images" / name).mkdir(parents=True)
        for turn in range(4):
            Image.open(image_files[name]).rotate(5 * turn).save(folder / f"{turn}.jpg")
    try:
        edgetrain.simulate("things", data="images", clients=1, rounds=2, model="efficientnet", folder="out")
    except HubUnavailable as error:
        pytest.skip(str(error))
    version = next(tmp_path.glob(f"out/models/**/{keys.MANIFEST_FILE}")).parent
    Image.open(image_files["chelsea"]).save(cat := tmp_path / "cat.png")
    wanted = Predictor(version).predict([cat]).values
    assert 0.6 < wanted[0, 0] < 0.999
    with serving(
        site,
        {"things": {file.name: file.read_bytes() for file in version.iterdir() if file.name != keys.MANIFEST_FILE}},
    ):
        for where in PLACES:
            page = phone("things")
            page.run_on(where)
            page.choose(cat)
            page.answered(f"on {where}")
            np.testing.assert_allclose(page.numbers(2), wanted, rtol=1e-2)
        look_at(page, "classifier")


def test_a_detector_and_the_camera(phone, image_files, tmp_path):
    for name, body in objects.pretrained_files().items():
        (tmp_path / name).write_bytes(body)
    ((cat,),) = Predictor(tmp_path).predict([image_files["chelsea"]]).detections
    page = phone("objects")
    page.choose(image_files["chelsea"])
    for where in PLACES:
        page.run_on(where)
        page.answered(f"on {where}. Cat")
        expect(page.page.get_by_role("list", name="Objects")).to_contain_text(f"{100 * cat.score:.0f} %")
        sides = "box => ['left', 'top', 'width', 'height'].map((side) => parseFloat(box.style[side]) / 100)"
        left, top, width, height = page.page.locator("#at-predict .box").evaluate(sides)
        assert overlap([left, top, left + width, top + height], cat.row()[2:]) > 0.99
    look_at(page, "objects")

    page.page.get_by_role("button", name="Use the camera").click()
    page.page.get_by_role("button", name="Take the image").click()
    page.answered("on this device. Person")
    page.run_on("the service")
    page.answered("The answer will appear here.")
    assert len(phone.sent) == 1, "an image that was taken for this device is not sent"


def test_a_version_that_fails_its_test_does_not_answer_on_this_device(phone):
    page = phone("unsound")
    page.run_on("this device")
    expect(page.page.get_by_role("alert")).to_have_attribute("data-kind", "self-test-failed")
    page.type({"Numbers as JSON": "[1, 2, 3]"})
    expect(page.page.get_by_role("alert")).to_have_attribute("data-kind", "self-test-failed")
    page.answered("No answer.")
    assert phone.sent == []


@pytest.mark.parametrize("where", PLACES)
def test_a_typed_row_follows_the_live_version(site, phone, watch, where):
    watch.expect("400")
    task = f"following-{where.split()[1]}"
    pumps, prices = (
        {file.name: file.read_bytes() for file in (VERSIONS / name).iterdir()} for name in ("pumps", "prices")
    )
    renamed = {**pumps, "task.json": pumps["task.json"].replace(b'"B"', b'"BB"')}
    assert renamed != pumps

    def predict_with(version, bodies=None):
        if bodies is not None:
            serve_version(site, task, version, bodies)
        make_live(site, task, version)
        page.press("Predict")
        expect(page.page.get_by_text(f"Version {version} is live")).to_be_visible()

    with serving(site, {task: pumps}):
        page = phone(task)
        page.run_on(where)
        page.type(ROW)
        page.answered(f"Answered by version 1 on {where}.")
        # A promotion, one with another category, and a rollback.
        for version, bodies in ((2, pumps), (3, renamed), (2, None)):
            predict_with(version, bodies)
            page.answered(f"Answered by version {version} on {where}.")
            assert {name: page.field(name).input_value() for name in ROW} == ROW
        look_at(page, "followed")
        predict_with(4, prices)
        page.answered("No answer: version 4 has gone live, and takes other input.")
