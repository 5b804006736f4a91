"""The files that Edgetrain writes for users: tasks name only the declared API,
and Keras models load without Edgetrain.
"""

import ast
import inspect
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain import DataOptions
from edgetrain.common.reporter import SILENT
from edgetrain.datasets.public.catalogue import DATASETS
from edgetrain.datasets.public.files import PublicFiles
from edgetrain.datasets.public.task_files import public_task_source
from edgetrain.errors import HubUnavailable
from edgetrain.importing.tasks.proposals import open_or_generate_task
from edgetrain.inputs.registry import KINDS
from edgetrain.models.runtime.frozen import answers_of
from edgetrain.tasks.files.new_task import write_task
from edgetrain.tasks.pretrained.table import list_networks
from edgetrain.tasks.registry import get_task, task_names
from tests.helpers import data_kinds
from tests.helpers.meters import make_meter
from tests.helpers.sounds import make_whistle, write_whistles

#: Prints the name of each model in the current folder that gives the stored answers.
LOAD = """
import pathlib, sys
sys.modules["edgetrain"] = None
import keras, numpy as np
for file in sorted(pathlib.Path().glob("*.keras")):
    stored = np.load(file.with_suffix(".npz"))
    answers = keras.models.load_model(file)(stored["x"], training=False)
    np.testing.assert_allclose(answers, stored["answers"], rtol=1e-3, atol=1e-3, err_msg=file.name)
    print(file.stem)
"""


def write_table(folder):
    rows = [
        f"{n % 17},{'ab'[n % 2]},2025-03-{n % 28 + 1:02},seal {n} drips,{n * 1.5},{'xy'[n % 3 > 0]}" for n in range(90)
    ]
    folder.mkdir()
    (folder / "pumps.csv").write_text("\n".join(["heat,hall,day,remark,wear,label", *rows]))


def write_meter(folder):
    folder.mkdir()
    make_meter(200).assign(heat=np.sin(range(200))).to_csv(folder / "home.csv", index=False)


#: A generated task's name -> the format of its data, their writer, further data options, and `--model`.
GENERATED = {
    "tables_classes": ("csv", write_table, {"text_column": ["remark"]}, "hashing"),
    "tables_text": ("csv", write_table, {"text_column": ["remark"]}, "minilm"),
    "tables_numbers": ("csv", write_table, {"label_column": "wear"}, "network"),
    "tables_trees": ("csv", write_table, {}, "trees"),
    "logs_motion": ("csv", data_kinds.logs, {"window": "1s"}, None),
    "logs_forecast": ("csv", write_meter, {"ahead": "1h", "label_column": "kwh"}, None),
    "logs_numbers": ("csv", write_meter, {"window": "8rows", "label_column": "kwh"}, None),
    **{f"images_{name}": ("images", data_kinds.classes, {"clients": 2}, name) for name in list_networks("images")},
    **{f"audio_{name}": ("audio", write_whistles, {}, name) for name in list_networks("audio")},
}


@pytest.fixture(scope="module")
def task_files(tmp_path_factory):
    """Return the files of all kinds of generated tasks."""
    assert {name.partition("_")[0] for name in GENERATED} == {kind.name for kind in KINDS if kind.proposes}
    folder = tmp_path_factory.mktemp("tasks")
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        for name, (source, write_data, options, model) in GENERATED.items():
            write_data(data := folder / f"{name}-data")
            try:
                with open_or_generate_task(name, DataOptions(**{source: data}, **options), SILENT, model=model):
                    pass
            except HubUnavailable as error:
                pytest.skip(str(error))
        write_task("short")
        write_task("full", full=True)
        for number, dataset in enumerate(DATASETS.values()):
            if isinstance(dataset, PublicFiles):
                Path(f"public_{number}.py").write_text(public_task_source(dataset))
    return sorted(folder.glob("*.py"))


def list_private_names(source):
    """Return the names of Edgetrain in a program that `edgetrain.__all__` does not reach by that path."""
    names = set()
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.ImportFrom):
            names |= {f"{node.module}.{alias.name}" for alias in node.names}
        elif isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.Attribute) and "(" not in ast.unparse(node):
            names.add(ast.unparse(node))
    public = {f"edgetrain.{name}" for name in edgetrain.__all__}
    for name in edgetrain.__all__:
        if inspect.ismodule(module := getattr(edgetrain, name)):
            members = getattr(module, "__all__", [member for member in dir(module) if not member.startswith("_")])
            public |= {f"edgetrain.{name}.{member}" for member in members if callable(getattr(module, member))}
    return {name for name in names if name.startswith("edgetrain.")} - public


def load_without_edgetrain(folder):
    done = subprocess.run([sys.executable, "-c", LOAD], cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr[-2000:]
    return done.stdout.split()


def test_generated_tasks_name_only_the_declared_api(task_files):
    assert {file.stem for file in task_files} > GENERATED.keys()
    assert {(file.name, name) for file in task_files for name in list_private_names(file.read_text())} == set()
    assert len(list_private_names("from edgetrain.tasks.sound import MuteSilence\nedgetrain.inputs.base")) == 2


def test_generated_classifiers_count_by_class(task_files):
    others = {file.stem for file in task_files if "balanced_accuracy" not in get_task(str(file)).metrics}
    assert others == {"tables_numbers", "logs_forecast", "logs_numbers", "short", "full"}, "regressions and templates"


def test_the_model_of_every_generated_and_built_in_task_loads_without_edgetrain(task_files, tmp_path):
    from edgetrain.tasks.export.half_exports import save_keras_model
    from edgetrain.tasks.export.inlining import inline_our_layers
    from edgetrain.tasks.models import adapt_to_examples

    rng = np.random.default_rng(3)
    saved = []
    for task in map(get_task, [*task_names(), *(str(file) for file in task_files if "trees" not in file.stem)]):
        for name, build in task.models().items():
            example = task.with_model(name).x
            model = adapt_to_examples(build(), example)
            for variable in model.trainable_variables:  # many last layers start at zero
                variable.assign_add(rng.normal(0, 0.01, variable.shape).astype(np.float32))
            x = rng.integers(2, size=(1, *example.shape)).astype(np.float32)
            saved.append(f"{task.name}-{name}")
            save_keras_model(inline_our_layers(model), tmp_path / f"{saved[-1]}.keras")
            np.savez(tmp_path / saved[-1], x=x, answers=model(x, training=False))
    assert sorted(load_without_edgetrain(tmp_path)) == sorted(saved)


def test_a_trained_sound_model_loads_without_edgetrain_and_trains_on(tmp_path, monkeypatch):
    from tests.helpers.keras_exports import save_keras

    monkeypatch.chdir(tmp_path)
    quickly = {"rounds": 1, "cores": 1, "baselines": False}
    result = edgetrain.simulate("words", data=write_whistles(tmp_path / "sounds"), model="small", **quickly)
    model = result.keras_model()
    model.save("python.keras")
    save_keras(get_task("words.py"), result._spec, result.weights, result._frozen, Path("command.keras"))
    whistle = make_whistle()[:16_000]
    x = np.stack([np.pad(whistle, (0, 16_000 - len(whistle))), np.zeros(16_000)]).astype(np.float32)
    answers = answers_of(result._frozen, x, "")
    assert answers.any(axis=1).tolist() == [True, False], "silence gets no class"
    for name in ("command", "python"):
        np.savez(name, x=x, answers=answers)
    assert load_without_edgetrain(tmp_path) == ["command", "python"]
    further = edgetrain.simulate(model, data=[(x, np.array([1, 0]))] * 2, test=(x, np.array([1, 0])), **quickly)
    assert not np.allclose(further.keras_model()(x)[0], answers[0])
