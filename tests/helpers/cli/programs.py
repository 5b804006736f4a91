"""Programs for commands that build tasks, without TensorFlow."""

import pytest

from edgetrain import keys
from edgetrain.contracts import ClientSettings, TaskSpec, TensorSpec
from edgetrain.importing.tasks.programs import current_program
from edgetrain.tasks.compiler import building


def built(task, model=None):
    """Return a fake program with the right structure."""
    name = model or "cnn"
    spec = TaskSpec(
        task=task.name,
        title=task.title,
        model=name,
        program_batch=20,
        x=task.x,
        y=(TensorSpec(name="y", shape=(), dtype="int32"),),
        weights=(TensorSpec(name="w", shape=(3, 4)),),
        loss="softmax_cross_entropy",
        client=ClientSettings(),
    )
    files = {
        keys.PROGRAM_FILE: name.encode(),
        keys.WEIGHTS_FILE: b"weights",
        keys.SPEC_FILE: spec.model_dump_json().encode(),
    }
    return building.BuiltProgram(task.name, name, f"program-{name}", spec, files)


def model_in_use(federation):
    """Return the model of the digits' current program, with the program's id.

    An import adds to `task.json`, which changes the id.
    """
    program_id = current_program(federation.models, "digits").program_id
    return federation.models.get(keys.program_file("digits", program_id, keys.PROGRAM_FILE)).decode(), program_id


@pytest.fixture(autouse=True)
def _no_tensorflow(monkeypatch):
    def build(task, model=None, *, progress=None, cache=None):
        progress("converting")
        return built(task, model)

    monkeypatch.setattr(building, "build_program", build)
    monkeypatch.setattr(building, "load_or_build", build)
