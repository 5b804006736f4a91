"""Heavy packages are not imported where they are not needed, checked in new processes."""

import json
import subprocess
import sys

from edgetrain import keys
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
    assert loaded("import edgetrain.runtime.metrics.evaluation, edgetrain.runtime.program") == []


def test_the_trainers_parent_process_has_no_tensorflow():
    assert loaded("import training_jobs.local, training_jobs.train") == []


def test_a_build_from_the_cache_needs_no_tensorflow(tmp_path):
    task = get_task("digits")
    spec = task_spec(task, "cnn", ())
    files = {keys.PROGRAM_FILE: b"p", keys.WEIGHTS_FILE: b"w", keys.SPEC_FILE: spec.model_dump_json().encode()}
    built = BuiltProgram(task.name, "cnn", built_programs.program_id_of(files), spec, files)
    built_programs.write_entry(tmp_path / task.name / built_programs.entry_key(task, "cnn"), built)
    program = (
        "import sys; from pathlib import Path; from edgetrain.tasks import registry; from edgetrain.tasks.compiler import building;"
        "built = building.load_or_build(registry.get_task('digits'), cache=Path(sys.argv[1]));"
        f"assert built.program_id == {built.program_id!r}"
    )
    assert loaded(program, str(tmp_path)) == []
