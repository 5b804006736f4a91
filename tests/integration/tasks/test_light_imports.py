"""Heavy packages are not imported where they are not needed, checked in new processes."""

import json
import os
import subprocess
import sys

from edgetrain import keys
from edgetrain.common.phases import BUILDING, CHECKING, IMPORTING, PHASES
from edgetrain.tasks.compiler import built_programs
from edgetrain.tasks.compiler.built_programs import BuiltProgram
from edgetrain.tasks.compiler.specs import task_spec
from edgetrain.tasks.registry import get_task

HEAVY = ("ai_edge_litert", "keras", "sklearn", "tensorflow")


def loaded(program: str, *arguments: str) -> list[str]:
    """Return the heavy packages that `program` has imported."""
    report = f"; import json, sys; print(json.dumps([name for name in {HEAVY!r} if name in sys.modules]))"
    command = [sys.executable, "-c", program + report, *arguments]
    return json.loads(subprocess.run(command, capture_output=True, text=True, check=True).stdout)


def test_tasks_are_listed_without_their_libraries():
    program = "from edgetrain.tasks import partition, registry; from edgetrain.tasks.compiler import building;"
    program += "registry.get_task('digits').models()"
    assert loaded(program) == []


def test_the_runtime_is_imported_without_litert():
    assert loaded("import edgetrain.models.runtime.metrics.evaluation, edgetrain.models.runtime.training_program") == []


def test_the_trainers_parent_process_has_no_tensorflow():
    assert loaded("import training_jobs.local, training_jobs.train") == []


def test_a_build_from_the_cache_needs_no_tensorflow(tmp_path):
    task = get_task("digits")
    spec = task_spec(task, "cnn", ())
    files = {keys.PROGRAM_FILE: b"p", keys.WEIGHTS_FILE: b"w", keys.SPEC_FILE: spec.model_dump_json().encode()}
    built = BuiltProgram(task.name, "cnn", built_programs.program_id_of(files), spec, files)
    built_programs.write_entry(tmp_path / task.name / built_programs.entry_key(task, "cnn"), built)
    program = (
        "import sys; from pathlib import Path; from edgetrain.tasks import registry; "
        "from edgetrain.tasks.compiler import building;"
        "built = building.load_or_build(registry.get_task('digits'), cache=Path(sys.argv[1]));"
        f"assert built.program_id == {built.program_id!r}"
    )
    assert loaded(program, str(tmp_path)) == []


TASK_FILE = """
import os

import keras
import numpy as np
from sizes import ROWS


class Own(keras.Model):
    def test_step(self, data):
        return super().test_step(data)


x = keras.Input((2,))
model = Own(x, keras.layers.Dense(int(os.environ["CLASSES"]))(keras.layers.Flatten()(keras.layers.Embedding(ROWS, 2)(x))))


def load():
    return np.random.randint(0, ROWS, (60, 2)), np.arange(60) % 2
"""  # noqa: E501
USE = """
import json
import edgetrain
from edgetrain.common import phases

phases.QUIET_SECONDS, notes = 0, []
phases.LINE_FACTOR = 0
result = edgetrain.simulate("net.py", clients=2, rounds=1, processes=1, say=notes.append)
print(json.dumps({"notes": notes, "weights": [array.tolist() for array in result.weights.values()]}))
"""


def list_phases(notes: list[str]) -> set[str]:
    return {note.partition(" s, ")[2] for note in notes if note.startswith("Building net: ")}


def list_remarks(notes: list[str]) -> list[str]:
    return [note for note in notes if not note.startswith(("Building ", "converting ", "checking "))]


def test_a_second_run_of_an_unchanged_file_converts_nothing(tmp_path):
    def output():
        environment = {**os.environ, "XDG_CACHE_HOME": str(tmp_path / "cache"), "CLASSES": "2"}
        done = subprocess.run(
            [sys.executable, "-c", USE],
            capture_output=True,
            text=True,
            check=False,
            cwd=tmp_path / "task",
            env=environment,
        )
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout.splitlines()[-1])

    (tmp_path / "task").mkdir()
    (tmp_path / "task" / "net.py").write_text(TASK_FILE)
    (tmp_path / "task" / "sizes.py").write_text("ROWS = 5")
    first = output()
    second = output()
    assert second["weights"] == first["weights"]
    shown = {name: f"phase {at} of 5, {name}" for at, name in enumerate(PHASES, 1)}
    assert list_phases(first["notes"]) == set(shown.values())
    assert list_phases(second["notes"]) == {shown[IMPORTING], shown[BUILDING], shown[CHECKING]}
    remarks = list_remarks(first["notes"])
    assert list_remarks(second["notes"]) == remarks
    assert "test_step is not used" in remarks[0]


def test_the_name_of_a_short_file_is_read_without_tensorflow(tmp_path):
    (file := tmp_path / "net.py").write_text(TASK_FILE)
    program = "import sys; from edgetrain.tasks import registry; assert registry.read_task_name(sys.argv[1]) == 'net'"
    assert loaded(program, str(file)) == []
