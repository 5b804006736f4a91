"""Pack and unpack the parts of a task that the image for central training lacks.

These are the user's source files and pretrained weights. `job_archive` makes the archive where the task is defined, and
the training job calls `use_archive`. A model that exists only in memory is saved, with a small task file that loads it.

A *backbone* is a pretrained network that a model contains, and its *notice* is the text of its licence. A *trainer* is
a task with its own training code in place of a Keras model.
"""

import os
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from edgetrain.common.archives import pack, unpack
from edgetrain.common.quiet import quiet
from edgetrain.common.text.python_sources import content_of, files_of
from edgetrain.migrations.task_files.defaults import ARCHIVE_FORMAT, migrate_archive
from edgetrain.tasks.base import Task
from edgetrain.tasks.class_weights import class_weight_of
from edgetrain.tasks.compiler.built_programs import BuiltProgram
from edgetrain.tasks.files.loading import IN_MEMORY, file_of_task
from edgetrain.tasks.pretrained.hub import FOLDER_VARIABLE
from edgetrain.tasks.pretrained.table import BACKBONES, MARK, MOBILENET
from edgetrain.tasks.thresholds import thresholds_of

#: Its folders, and the file that names the task's own file among the sources.
SOURCES: Final = "sources"
PRETRAINED: Final = "pretrained"
ENTRY: Final = "entry.txt"
MODEL: Final = "model.keras"
#: Keras does not save from which backbone a layer is, which decides a version's notice and the format of its weights.
RESTORE_MARKS: Final = """
from edgetrain.tasks.keras_internals import layers_within

members = layers_within(model)
for place, backbone in {marks}.items():
    members[place].{attribute} = backbone
"""


def job_archive(task: Task, built: BuiltProgram) -> bytes | None:
    """Return the archive for a task with this build, or None if a job needs none.

    Raises:
        PackageMissing: the weights of its backbone are not available.
    """
    # Central training does not run a trainer.
    if task.is_trainer:
        return None
    files = dict[str, bytes]()
    file = file_of_task(task)
    if file is not None:
        files |= {f"{SOURCES}/{name}": content_of(body) for name, body in files_of(file).items()} | {
            ENTRY: file.name.encode()
        }
    if type(task).__module__ == IN_MEMORY:
        files |= _saved_model(task)
        if not files:
            return None
    # A saved model contains its weights, but MobileNet's notice is among its files.
    backbones = [name for name in built.backbones if type(task).__module__ != IN_MEMORY or name == MOBILENET.name]
    # `constants` is the number of frozen parameters. `objects` is the built-in detection task.
    if built.spec.kind == "detection" and built.spec.constants:
        backbones.append(MOBILENET.name)  # the task itself may have read its frozen layers from `objects`
    for backbone in dict.fromkeys(backbones):
        files |= {f"{PRETRAINED}/{path}": body for path, body in BACKBONES[backbone].read_job_files().items()}
    return pack(files | ARCHIVE_FORMAT) if files else None


def _saved_model(task: Task) -> dict[str, bytes]:
    """Save an in-memory model with a task file that loads it.

    Return no files if Keras cannot save and reload the model.
    """
    # These imports load TensorFlow, which only a model in memory needs.
    import keras

    from edgetrain.tasks.compiler.exporting import seeded
    from edgetrain.tasks.compiler.specs import INITIAL_SEED
    from edgetrain.tasks.export.half_exports import save_keras_model
    from edgetrain.tasks.export.inlining import inline_our_layers
    from edgetrain.tasks.keras_internals import layers_within

    with quiet(), tempfile.TemporaryDirectory() as folder:
        path = Path(folder, MODEL)
        try:
            # The saved model gets the same initial weights as a build, and Edgetrain's own layers are replaced by
            # Keras's.
            model = inline_our_layers(seeded(next(iter(task.models().values())), INITIAL_SEED))
            save_keras_model(model, path)
            # This only tries whether the job will be able to load the file.
            keras.models.load_model(path)
        except NotImplementedError, TypeError, ValueError:
            # Keras raises these for custom layers and functions. `prepare_job` then asks the user for a task file.
            return {}
        settings = {"name": task.name, "labels": task.labels, "kind": task.kind, "class_weight": class_weight_of(task)}
        settings["class_thresholds"] = thresholds_of(task)
        lines = [f"{name} = {value!r}" for name, value in settings.items()]
        source = "\n".join(["import keras\n", *lines, f"model = keras.models.load_model({MODEL!r})\n"])
        if marks := {
            position: getattr(layer, MARK)
            for position, layer in enumerate(layers_within(model))
            if hasattr(layer, MARK)
        }:
            source += RESTORE_MARKS.format(marks=marks, attribute=MARK)
        return {f"{SOURCES}/{MODEL}": path.read_bytes(), f"{SOURCES}/task.py": source.encode(), ENTRY: b"task.py"}


def select_sources(members: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return the user's files among an archive's members, by their paths in the task's folder."""
    prefix = f"{SOURCES}/"
    return {name.removeprefix(prefix): body for name, body in members.items() if name.startswith(prefix)}


def use_archive(body: bytes, folder: Path) -> Path | None:
    """Unpack an archive, and let this process use its content. Return the task's file, if it has one.

    The folder with the sources becomes the current one, because a task may name files relative to it.

    Raises:
        tarfile.TarError, OSError, EOFError: it is not such an archive.
    """
    unpack(body, folder)
    migrate_archive(folder)
    if (folder / PRETRAINED).is_dir():
        os.environ[FOLDER_VARIABLE] = str(folder / PRETRAINED)
    if not (folder / ENTRY).is_file():
        return None
    os.chdir(folder / SOURCES)
    return folder / SOURCES / (folder / ENTRY).read_bytes().decode()
