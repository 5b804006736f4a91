"""The shakespeare task: LEAF's characters and network, and a small one that learns to write."""

import re
import runpy

import numpy as np
import pytest

from edgetrain.contracts import ClientSettings
from edgetrain.federated import templates, weights
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.tasks.builtin.plays import lines_of_role
from edgetrain.tasks.builtin.shakespeare import CHARACTERS, LENGTH, Shakespeare, examples_of
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.compiler.planning import plan_of
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.compiler.variables import program_variables, weight_specs
from tests.helpers.project import ROOT

pytestmark = pytest.mark.tensorflow

#: Weights of LEAF's network: 80 characters embedded in 8 numbers, two LSTMs with 256 units and four gates, 80 classes.
LEAF = {
    "embedding/embeddings": (80, 8),
    "lstm1/kernel": (8, 1024),
    "lstm1/recurrent_kernel": (256, 1024),
    "lstm1/bias": (1024,),
    "lstm2/kernel": (256, 1024),
    "lstm2/recurrent_kernel": (256, 1024),
    "lstm2/bias": (1024,),
    "logits/kernel": (256, 80),
    "logits/bias": (80,),
}


def test_the_characters_are_leafs():
    assert len(set(CHARACTERS)) == len(Shakespeare.labels) == 80
    assert [CHARACTERS.index(character) for character in "\n !.0:A[a}"] == [0, 1, 2, 10, 11, 21, 25, 51, 53, 79]


def test_leafs_network():
    model = Shakespeare().models()["lstm"]()
    assert {spec.name: spec.shape for spec in weight_specs(model)} == LEAF
    assert model.count_params() == 817_872
    spec = task_spec(Shakespeare(), "lstm", weight_specs(model), None)
    assert [step.cell.kind for step in plan_of(model, spec, [*program_variables(model).values()]) if step.cell] == [
        "lstm"
    ] * 2


def test_an_example_is_the_text_before_its_character():
    x, y = examples_of(["Ay.\n", "No"])
    texts = ["".join(CHARACTERS[number] for number in row) for row in x]
    assert [text.lstrip() for text in texts] == ["", "A", "Ay", "Ay.", "", "N"]
    assert {len(text) for text in texts} == {LENGTH}
    assert "".join(CHARACTERS[number] for number in y) == "Ay.\nNo"


def test_the_small_network_learns_to_write(tmp_path, monkeypatch, capsys):
    """After two epochs, it predicts most characters correctly,
    and the script in the documentation can write lines with it.
    """
    built = load_or_build(Shakespeare())
    data = Shakespeare().load()
    program = TrainingProgram(built.files["program.tflite"], built.spec)
    before = weights.decode(built.files["weights.safetensors"])
    rng = np.random.default_rng(0)
    trained = program.train(
        before, data.x, {"y": data.y}, ClientSettings(epochs=2, learning_rate=0.2), rng, deadline=None
    )
    found = program.infer(trained.weights, data.test_x).argmax(1)
    assert (found == data.test_y).mean() > 0.6

    (tmp_path / "model").mkdir()
    (tmp_path / "model" / "task.json").write_bytes(built.files["task.json"])
    frozen = templates.fill_template(built.files["model.template"], built.spec, trained.weights)
    (tmp_path / "model" / "model.tflite").write_bytes(frozen)
    section = (ROOT / "docs" / "tasks.md").read_text().partition("### Generate text")[2]
    (script,) = re.findall(r"```python\n(.*?)```", section, re.DOTALL)
    (tmp_path / "write.py").write_text(script)
    monkeypatch.chdir(tmp_path)
    runpy.run_path("write.py")
    lines = capsys.readouterr().out.splitlines()
    words = {word for role in range(20) for line in lines_of_role(0, role) for word in re.findall(r"\w+", line)}
    written = [word for line in lines for word in re.findall(r"\w+", line)]
    assert len(lines) == 5
    assert sum(word in words for word in written) > 0.5 * len(written)
