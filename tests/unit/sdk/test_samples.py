"""A task from a small sample also fits the data that the sample lacks."""

import runpy
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image
from typer.testing import CliRunner

import edgetrain
from edgetrain.cli.app import app
from edgetrain.errors import UsageError
from tests.helpers import data_kinds
from tests.helpers.meters import make_meter
from tests.helpers.sounds import write_whistles

ROWS = pd.DataFrame(
    {
        "heat": [1.5, 2.5, 0.5, 3.5] * 3,
        "hall": ["east", "west", "east"] * 4,
        "volts": 230,
        "stars": [1, 2] * 5 + [3, 5],
        "label": ["ok", "worn"] * 6,
    }
)


@pytest.fixture(autouse=True)
def _in_a_folder_with_samples(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    ROWS.to_csv("rows.csv", index=False)
    pd.concat([ROWS] * 10).to_csv("more.csv", index=False)  # ten people have each value
    ROWS[::2].to_csv("ok.csv", index=False)
    np.savez("arrays.npz", x=np.arange(72.0).reshape(12, 3, 2) % 24, y=[0, 2] * 6)


def generate(options):
    """Return the variables of the new task, and what the command has said."""
    done = CliRunner().invoke(app, f"tasks new made {options}")
    assert done.exit_code == 0, done.stderr
    return runpy.run_path("made.py"), " ".join(done.stderr.split())


def test_a_table_gives_trees_and_says_what_they_take():
    task, said = generate("--sample more.csv --ignore-column stars")
    heat, hall, volts = task["columns"].columns
    assert (heat.mean, heat.deviation, heat.gaps) == (2, pytest.approx(ROWS.heat.std(ddof=0), 1e-3), True)
    assert (hall.values, volts.deviation) == (["east", "west"], 23)
    assert (task["labels"], task["learner"], task["task_origin"].kind) == (
        ("ok", "worn"),
        edgetrain.Trees(version=3),
        "clients",
    )
    for part in (
        "2 classes (ok, worn)",
        "deviation of 2 columns (heat, volts)",
        "categories of hall",
        "unless --public",
    ):
        assert part in said


def test_a_public_sample_gives_a_network_for_private_runs():
    task, _ = generate("--sample rows.csv --public")
    assert (task["task_origin"].kind, "learner" in task) == ("public", False)
    assert task["run_defaults"].dp_sgd is not None


def test_options_replace_what_the_sample_shows():
    task, _ = generate("--sample ok.csv --classes worn,ok --bounds HEAT=0:100 --categories hall=west,east,south")
    heat, hall, *_ = task["columns"].columns
    assert (task["labels"], heat.name, heat.mean, hall.values) == (
        ("worn", "ok"),
        "heat",
        50,
        ["west", "east", "south"],
    )


def test_a_dataframe_of_any_length_gives_the_commands_file():
    generate("--sample more.csv --model network --label-column heat")
    file = edgetrain.new_task("other", sample=pd.concat([ROWS] * 50), model="network", label_column="heat")
    assert file.read_text() == Path("made.py").read_text()


@pytest.mark.parametrize(
    ("options", "sentence"),
    [
        ("--sample absent.csv", "absent.csv does not exist"),
        ("--sample ok.csv", "only the class ok: expected at least two, or --classes"),
        ("--sample rows.csv --classes ok,broken", "--classes lacks worn"),
        ("--sample rows.csv --categories hall=east,south", "--categories hall lacks west"),
        ("--sample rows.csv --bounds hall=0:1", "but it has --bounds"),
        ("--sample rows.csv --bounds speed=0:1", "speed has bounds or categories, but is no input"),
        ("--sample rows.csv --bounds label=0:1", "label is the label"),
        ("--sample rows.csv --label-column stars", "too small to show whether there are others"),
        ("--sample rows.csv --learn numbers --classes a,b", "cannot be combined"),
        ("--sample rows.csv --hop 1s", "--hop is for"),
        ("--sample rows.csv --model dinov2", "expected trees, regression or network"),
        ("--sample rows.csv --input audio", "the sample has tables: expected sound"),
        ("--sample rows.csv --full", "--full is given with --sample"),
        ("--sample arrays.npz", "y goes up to 2"),
        ("--sample arrays.npz --label-column y", "--label-column has no effect"),
        ("--public", "--public is about a sample"),
        ("--label-column a --classes x,y --bounds b=0:1 --no-header", "--no-header is about a sample"),
    ],
)
def test_a_refusal_names_its_cause_and_writes_nothing(options, sentence):
    done = CliRunner().invoke(app, f"tasks new made {options}")
    assert sentence in " ".join(done.stderr.split())
    assert (done.exit_code, Path("made.py").exists()) == (2, False)


def test_a_few_measurements_with_a_unit_or_a_stray_word_are_no_categories():
    rows = pd.DataFrame({"load": ["1 kg", "3 kg"] * 3, "label": ["ok", "worn"] * 3})
    (load,) = runpy.run_path(edgetrain.new_task("made", sample=rows, public=True))["columns"].columns
    assert (load.mean, load.unit) == (2, "kg")
    with pytest.raises(UsageError, match=r"'off'.*most are numbers"):
        edgetrain.new_task("other", sample=rows.assign(load=["1.5", "2.5", "off", "4", "4", "7"]))


def test_python_refuses_an_option_of_imports():
    with pytest.raises(UsageError, match="test_share is no option of a new task"):
        edgetrain.new_task("made", sample=ROWS, test_share=0.5)
    with pytest.raises(UsageError, match="did you mean label_column="):
        edgetrain.new_task("made", sample=ROWS, label="hall")


def test_columns_that_are_left_out_get_a_remedy_that_suits_them():
    trips = pd.to_timedelta(np.arange(12) * 97, unit="s")
    ROWS.assign(trip=trips, zone=[*"abcdefghijkl"]).to_csv("rows.csv", index=False)
    _, said = generate("--sample rows.csv")
    assert "trip is left out, because it has durations" in said
    assert "zone is left out, because most of its values in the sample differ" in said


def test_many_columns_that_are_left_out_are_listed_only_on_request():
    ROWS.assign(**{f"spare{number}": None for number in range(8)}).to_csv("rows.csv", index=False)
    _, said = generate("--sample rows.csv --public")
    assert "--verbose lists 3 more" in said
    assert "spare7" not in said


def test_arrays_are_scaled_by_channel():
    task, _ = generate("--sample arrays.npz --classes a,b,c")
    assert (task["labels"], task["means"]) == (("a", "b", "c"), [11, 12])


def test_two_days_give_a_forecast_from_a_week():
    make_meter(50).to_csv("meter.csv", index=False)
    assert generate("--sample meter.csv --ahead 1h")[0]["input_kind"].length == 168


@pytest.mark.parametrize(("option", "hop"), [("", 50), ("--public", 100)])
def test_a_log_at_rest_may_be_shorter_than_a_window(option, hop):
    pd.DataFrame({"time": np.arange(30) / 50, "ax": [0.99, 1.01] * 15, "label": "sit"}).to_csv("log.csv", index=False)
    task, _ = generate(f"--sample log.csv --window 2s --classes sit,run {option}")
    assert (task["input_kind"].length, task["input_kind"].hop, task["deviations"]) == (100, hop, [0.08])
    assert "clip=False" in Path("made.py").read_text()


@pytest.mark.parametrize("write", [write_whistles, data_kinds.classes])
def test_named_classes_do_not_make_a_sample_of_files_public(write):
    write(Path("files"))
    classes = generate("--sample files --model small")[0]["labels"]
    Path("made.py").unlink()
    task, _ = generate(f"--sample files --model small --classes {','.join(classes)},rare")
    assert (task["labels"], task["task_origin"].kind) == ((*classes, "rare"), "clients")


def test_one_image_chooses_the_network():
    Image.new("L", (16, 16)).save("tiny.png")
    task, _ = generate("--sample tiny.png --classes a,b --public")
    assert (task["model_name"], task["task_origin"].kind) == ("small", "public")


@pytest.mark.parametrize("model", ["mobilenet", "mobilenet-large", "dinov2"])
def test_boxes_give_the_built_in_detector_with_their_classes(model):
    data_kinds.boxes("voc")(Path("boxes"))
    task = generate(f"--sample boxes --model {model}")[0]["Detector"]()
    built_in = edgetrain.get_task("detection").with_model(model)
    assert (task.x, task.client, task.average_boxes) == (built_in.x, built_in.client, built_in.average_boxes)
    assert (task.name, task.y[0].shape[0], task.lacks_labels(), task.task_origin.kind) == ("made", 64, False, "clients")


def test_trees_learn_far_outside_the_samples_range():
    edgetrain.new_task("made", sample=ROWS[["heat", "label"]])
    heat = np.random.default_rng(3).uniform(-900, 9000, 600)
    rows = pd.DataFrame({"heat": heat, "label": np.where(abs(heat - 5000) < 2000, "worn", "ok")})
    result = edgetrain.simulate("made.py", data=rows, clients=2, rounds=10, baselines=False, progress=False)
    assert [*result.predict(pd.DataFrame({"heat": [-500, 5000, 8500]})).classes] == ["ok", "worn", "ok"]


@pytest.mark.tensorflow
def test_motion_without_clipping_tells_large_readings_apart():
    windows = np.array([-1e4, 2, 100, 1e4], np.float32)[:, None, None].repeat(16, 1)
    levels = np.array(edgetrain.backbones.motion(16, [0.0], [1.0], clip=False)(windows))[:, 0]
    np.testing.assert_allclose(levels, [-27.335, 2, 13.520, 27.335], rtol=1e-4)


@pytest.mark.tensorflow
def test_the_network_for_arrays_learns_numbers():
    x = np.random.default_rng(2).normal(500, 20, (400, 3, 2))
    y = 10 * (x[:, 0, 0] - x[:, 2, 1])
    np.savez("few.npz", x=x[:20], y=y[:20])
    file = edgetrain.new_task("made", sample="few.npz")
    data = {"north": (x[:150], y[:150]), "south": (x[150:300], y[150:300])}
    result = edgetrain.simulate(file, data=data, rounds=4, baselines=False, progress=False, cores=1)
    assert np.abs(result.predict(x[300:]).values[:, 0] - y[300:]).mean() < 0.15 * y.std()


def write_images(names):
    Path("sample/images").mkdir(parents=True)
    for at, name in enumerate(names):
        Image.new("RGB", (16, 16), (8 * at, 200 * (at % 2), 0)).save(f"sample/images/{name}.png")


@pytest.mark.parametrize(
    ("name", "table", "options"),
    [
        ("part_{}", "labels.csv", ""),
        ("{}", "labels.csv", ""),
        ("part_{}", "labels.txt", "--input images --labels-from labels.txt"),
    ],
)
def test_a_table_may_name_the_images_without_their_endings(name, table, options):
    names = [*map(name.format, range(len(ROWS)))]
    write_images(names)
    ROWS.assign(image_id=names)[["image_id", "heat", "label"]].to_csv(f"sample/{table}", index=False)
    made, _ = generate(f"--sample sample {options} --model small")
    assert (made["labels"], "columns" in made) == (("ok", "worn"), False)


def test_a_plot_whose_name_is_a_number_leaves_the_sample_a_table():
    write_images(["1"])
    ROWS.to_csv("sample/rows.csv", index=False)
    assert "heat" in generate("--sample sample")[0]["columns"].names


def test_the_task_knows_the_columns_that_were_ignored_on_purpose():
    assert generate("--sample rows.csv --ignore-column hall")[0]["columns"].ignored == ("hall",)
