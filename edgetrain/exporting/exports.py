"""Make a trainer's weights usable on this machine: as a `state_dict`, and in the form that its `export` writes.

A *trainer* is a task with the user's own training code, in any framework. Edgetrain cannot run its model by itself. The
trainer's optional function `export(weights, folder)` writes it in a usable form; if that includes a `model.onnx`,
predictions, endpoints and devices can use it.

Only a file of this machine is executed, never the code that is stored with a version.

A `state_dict` has all weights by name: the trained ones, and the *frozen* ones, which never change and are stored as a
separate file. `ONNX_FILES` are a `model.onnx`, its description and its self-test. They are *attached* if they are
already stored with the version. The modules that check them are imported inside the methods, so that saving only the
weights does not load the package `onnx`.
"""

import inspect
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cache, cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import numpy as np
import safetensors.numpy

from edgetrain import keys
from edgetrain.cloud.registry import fetch_version_files
from edgetrain.common.array_types import Array, Float32
from edgetrain.common.whole_files import write_files
from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.contracts.trainers import TrainerSpec, without_onnx
from edgetrain.errors import ProgramInvalid, TaskInvalid, UsageError
from edgetrain.exporting.saved_files import BUCKET, EXPORT_FOLDER, ONNX_FILES
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.models.delivery import Delivery
from edgetrain.models.inference.versions import add_attached_onnx
from edgetrain.models.runtime.trainers.arrays import as_given
from edgetrain.models.runtime.trainers.calls import Misused, blamed, seeded
from edgetrain.models.runtime.trainers.code import Code
from edgetrain.models.runtime.trainers.definitions import EXPORT, has_export, model_change
from edgetrain.models.runtime.trainers.frozen_weights import FrozenWeights
from edgetrain.models.runtime.trainers.program import TrainerProgram
from edgetrain.server.state.trainer_files import delivery_from
from edgetrain.storage.base import parse_record
from edgetrain.storage.folder import FolderStore
from edgetrain.tasks.base import Task
from edgetrain.tasks.files.loading import is_file
from edgetrain.tasks.files.trainer_file import TrainerTask, code_of
from edgetrain.tasks.registry import find_file_in_current_folder

if TYPE_CHECKING:
    from edgetrain.cloud.session import Session

Weights = Mapping[str, Float32]
#: Packages that have their own `export`, which a trainer may import for another purpose.
LIBRARIES: Final = frozenset({"torch", "jax", "transformers", "optimum"})


class NoExport(UsageError):
    """A version's `export` cannot be called here.

    `is_expected` is set if the trainer has an `export`, so that the user should be told why it was not called.
    """

    def __init__(self, message: str, *, is_expected: bool = True) -> None:
        super().__init__(message)
        self.is_expected = is_expected


@dataclass(frozen=True)
class Exporter:
    """Converts the weights of one version. `task` returns the task whose `export` may get them, or raises `NoExport`.

    `trainer` is the trainer's entry in the version's `spec`. `note` shows a sentence to the user. `delivery` provides
    the stored files that the trainer names, and its frozen weights. `attached` returns the version's `ONNX_FILES`, if
    it has them. `min_score` is a detector's threshold.
    """

    spec: TaskSpec
    trainer: TrainerSpec
    task: Callable[[], Task]
    note: Callable[[str], None]
    delivery: Delivery
    # The default returns an empty dict: nothing is attached.
    attached: Callable[[], Mapping[str, bytes]] = dict
    min_score: float | None = None

    @cached_property
    def frozen(self) -> FrozenWeights:
        """The version's frozen weights, which are fetched on first use."""
        return FrozenWeights.delivered(self.trainer, self.delivery)

    def state_dict(self, weights: Weights) -> dict[str, Array]:
        """Return copies of all weights, as the trainer's functions get them."""
        trained = {tensor.name: weights[tensor.name] for tensor in self.spec.weights}
        return self.frozen.joined(as_given(trained, self.trainer.dtypes))

    def load_trainer(self) -> TrainerProgram:
        """Return the version's program with the code of this machine's file. Raises `NoExport` as `task` does."""
        if not isinstance(task := self.task(), TrainerTask):
            raise _without_export(self.trainer)
        # The Python files are this machine's, and the other files are the version's. The entry gets the name and the
        # hash of that combination, because the program checks its code against them.
        code = replace(task.code, named=self.trainer.files)
        trainer = self.trainer.model_copy(update={"file": code.main, "code": code.sha256})
        return TrainerProgram(code.archive(), self.spec, trainer, self.delivery)

    def export(self, weights: Weights, folder: Path) -> None:
        """Let the trainer's `export` write into an empty folder.

        Raises:
            NoExport: there is none here; or one fails that has no parameter `folder`,
                and so may be meant for something else.
            TaskInvalid: it fails, or writes nothing.
        """
        task = self.task()
        if not isinstance(task, TrainerTask) or task.export is None:
            raise _without_export(self.trainer)
        function = task.export
        state_dict = self.state_dict(weights)
        if str(getattr(function, "__module__", "")).partition(".")[0] in LIBRARIES:
            raise _without_export(self.trainer)
        try:
            # This calls nothing. It only checks that the function accepts these two arguments.
            (signature := inspect.signature(function)).bind(state_dict, folder)
        except TypeError as error:
            raise NoExport(f"{task.code.main}: export takes {signature}: expected export(weights, folder)") from error
        try:
            # `blamed` turns any error into a `TaskInvalid` that names the place in the user's code. The fixed seed
            # makes repeated exports alike.
            with blamed(EXPORT, function, task.paths, TaskInvalid), seeded(0):
                function(state_dict, folder.absolute())
                if not any(path.is_file() for path in folder.rglob("*")):
                    raise Misused("export has written no file: expected files in its argument `folder`")
        except TaskInvalid as error:
            if "folder" in signature.parameters:
                raise
            raise NoExport(f"{error}. It takes {signature}: expected export(weights, folder)") from error

    def export_onnx(self, weights: Weights) -> dict[str, bytes]:
        """Call `export`, and return the `ONNX_FILES` of its model.

        Raises:
            NoExport: there is no `export` here that writes a `model.onnx`.
            TaskInvalid: it fails, or its model does not fit the task.
        """
        with _empty_folder() as fresh:
            self.export(weights, fresh)
            return self._check_onnx(fresh, weights)

    def runnable(self, weights: Callable[[], Weights]) -> dict[str, bytes]:
        """Return the files from which a predictor is loaded.

        They have the version's attached `model.onnx`, or else the one that `export` writes.

        Raises:
            UsageError: there is neither.
            TaskInvalid: see `export_onnx`.
        """
        try:
            files = self.attached() or self.export_onnx(weights())
        except NoExport as error:
            raise UsageError(self.without_onnx(error)) from error
        return {**files, keys.SPEC_FILE: self.spec.model_dump_json().encode()}

    def without_onnx(self, error: NoExport) -> str:
        """Return the sentence for a request to run the model, which `error` prevents."""
        task = f"task {self.spec.task}"
        if error.is_expected:
            return f"{task} has no {keys.ONNX_FILE} to run: {error}"
        return without_onnx(task, f"give its file {self.trainer.file} as the task")

    def stage(self, weights: Weights, staged: Path, folder: Path, *, needs_onnx: bool = False) -> TaskInvalid | None:
        """Write the `state_dict` into `staged`, which will become `folder`, and let `export` fill a subfolder.

        If there is a `model.onnx`, attached or exported, `staged` also gets the `ONNX_FILES`. If `export` fails, its
        error is returned, for the caller to raise once the weights are in the folder.

        Raises:
            UsageError: the caller `needs_onnx`, and there is none that fits the task.
        """
        attached = self.attached()
        state_dict = safetensors.numpy.save(self.state_dict(weights))
        write_files(staged, {keys.STATE_DICT_FILE: state_dict, **attached})
        # The folder is inside `staged`, so that it is on the same file system, and can be renamed into its place.
        with _empty_folder(staged) as fresh:
            try:
                self.export(weights, fresh)
                if not attached and (needs_onnx or (fresh / keys.ONNX_FILE).is_file()):
                    self._save_onnx(fresh, weights, staged, is_needed=needs_onnx)
            except TaskInvalid as error:
                failure = TaskInvalid(f"{error}; the weights are in {folder / keys.STATE_DICT_FILE}")
                failure.__cause__ = error
                return failure
            except NoExport as error:
                if needs_onnx and not attached:
                    raise UsageError(self.without_onnx(error)) from error
                if error.is_expected:
                    self.note(f"Nothing is exported: {error}")
                return None
            fresh.rename(staged / EXPORT_FOLDER)
        return None

    def _save_onnx(self, exported: Path, weights: Weights, folder: Path, *, is_needed: bool) -> None:
        """Check the export in `exported`, and write its `ONNX_FILES` into `folder`.

        An unusable graph is only a note, unless it `is_needed`. It is then a `UsageError`, which `stage` does not
        catch, so that the request fails at once.
        """
        try:
            write_files(folder, self._check_onnx(exported, weights))
        except TaskInvalid as error:
            if is_needed:
                raise UsageError(str(error)) from error
            self.note(f"Edgetrain cannot run the exported model: {error}")

    def _check_onnx(self, folder: Path, weights: Weights) -> dict[str, bytes]:
        """Return the `ONNX_FILES` of an export, after checking that its graph is the trained model.

        The graph has to answer as the trainer's `predict` does. If that cannot be compared, other weights are exported,
        too, to show that the graph at least depends on them.
        """
        from edgetrain.exporting.export_checks import check_uses_weights

        files = self._read_onnx_files(folder)
        try:
            if not self._compare_with_predict(files, weights):
                with _empty_folder() as other:
                    self.export({name: _perturb_weights(array) for name, array in weights.items()}, other)
                    check_uses_weights(files, self._read_onnx_files(other))
        except ProgramInvalid as error:
            raise TaskInvalid(f"the export of {self.trainer.file}: {error}") from error
        return files

    def _compare_with_predict(self, files: Mapping[str, bytes], weights: Weights) -> bool:
        """Return whether `predict` confirms the graph on made-up arrays.

        Raises `ProgramInvalid` if the graph differs.
        """
        from edgetrain.exporting.export_checks import compare_boxes, compare_with_predict

        task = self.task()
        # If the trainer reads its own data, the form of its examples is unknown, so none can be made up.
        if not isinstance(task, TrainerTask) or (predict := task.predict) is None or self.spec.reads_own_data:
            return False
        try:
            with blamed("predict", predict, task.paths, TaskInvalid), seeded(0):
                compare = compare_boxes if self.spec.kind == "detection" else compare_with_predict
                difference = compare(files, self.spec, partial(predict, self.state_dict(weights)))
        except TaskInvalid as error:
            self.note(f"{keys.ONNX_FILE} is not compared with predict, which fails on made-up examples: {error}")
            return False
        if difference is not None:
            raise ProgramInvalid(difference)
        # Agreement proves nothing for a detector, because both may find no object in made-up images.
        return self.spec.kind != "detection"

    def _read_onnx_files(self, folder: Path) -> dict[str, bytes]:
        """Return the `ONNX_FILES` for the `model.onnx` in a folder. Raise `TaskInvalid` if it does not fit the task."""
        if not (file := folder / keys.ONNX_FILE).is_file():
            raise NoExport(f"export writes no {keys.ONNX_FILE}", is_expected=False)
        from edgetrain.exporting.exported_onnx import make_served_files

        try:
            task = self.task()
            image, text = (task.image_input, task.text_input) if isinstance(task, TrainerTask) else (None, None)
            return make_served_files(file, self.spec, image, self.min_score, text)
        except ProgramInvalid as error:
            raise TaskInvalid(f"the export of {self.trainer.file}: {error}") from error


def open_exporter(session: "Session", manifest: Manifest, typed: str) -> Exporter | None:
    """Return the exporter of a version, or None if it has no trainer.

    `typed` is the task's name or file, as the user gave it.
    """
    files = fetch_version_files(session.federation, manifest, (keys.SPEC_FILE, keys.TRAINER_FILE))
    spec = parse_record(files[keys.SPEC_FILE], keys.SPEC_FILE, TaskSpec)
    if (trainer := spec.trainer) is None:
        return None
    # Finding the task executes the user's file, so that happens only when it is needed, and its result is kept.
    task = cache(lambda: _own_task(session, typed, trainer, files[keys.TRAINER_FILE]))

    def fetch_attached() -> dict[str, bytes]:
        return fetch_version_files(
            session.federation, add_attached_onnx(manifest, session.federation.models.get), ONNX_FILES
        )

    delivery = delivery_from(session.federation.models, spec.task)
    return Exporter(spec, trainer, task, session.reporter.note, delivery, fetch_attached, manifest.lineage.min_score)


def open_saved_exporter(session: "Session", model: StagedModel, folder: Path, typed: str) -> Exporter | None:
    """Return the exporter of a `model` that is saved in `folder`, or None if it has no trainer.

    `typed` is the trainer's file.
    """
    trainer = model.spec.trainer
    archive = model.read(keys.TRAINER_FILE)
    if trainer is None or archive is None:
        return None
    task = cache(lambda: _own_task(session, typed, trainer, archive))
    delivery = delivery_from(FolderStore(folder / BUCKET), model.spec.task)
    min_score = None if model.manifest is None else model.manifest.lineage.min_score
    return Exporter(model.spec, trainer, task, session.reporter.note, delivery, min_score=min_score)


def _own_task(session: "Session", typed: str, trainer: TrainerSpec, archive: bytes) -> Task:
    """Return this machine's task for a version.

    A file that the user has not named is executed only if it has the version's hash.
    """
    trained = Code.of_archive(archive, trainer.file).files
    # `imported` has the tasks that this session knows already. Any other name makes `find_task` look for a file.
    if not is_file(typed) and typed not in session.imported:
        if not has_export(trained[trainer.file]):
            raise _without_export(trainer)
        if (file := find_file_in_current_folder(typed)) is None or code_of(file).sha256 != trainer.code:
            raise NoExport(
                f"stored code is never run, and this folder has no {typed}.py with the version's hash: "
                f"give the trainer's file {trainer.file} in place of the name {typed}"
            )
    task = session.find_task(typed)
    if not isinstance(task, TrainerTask) or task.export is None:
        if has_export(trained[trainer.file]):
            raise NoExport(f"{typed} has no export of its own: expected export(weights, folder)")
        raise _without_export(trainer)
    # The main file may have been renamed, so it is compared under the name that it had in training. `changed` yields
    # the other files that the trainer names, if they differ.
    current = {trainer.file if path == task.code.main else path: body for path, body in task.code.files.items()}
    changed = (path for path, file in trainer.files.items() if task.code.named.get(path) != file)
    # `model_change` returns where the code may define another model than in training. Comments, an added `export` and
    # other new names do not count.
    if (place := model_change(trained, current, reads=trainer.reads) or next(changed, None)) is not None:
        raise NoExport(
            f"the model's code has changed since this version was trained ({place}): undo that, or take the code from "
            f"the version's {keys.TRAINER_FILE}. You may add export to it, and whatever that needs"
        )
    return task


@contextmanager
def _empty_folder(parent: Path | None = None) -> Iterator[Path]:
    """Yield a temporary folder. What code writes beside it, by adding an ending to its path, is removed too."""
    with tempfile.TemporaryDirectory(dir=parent, prefix=".edgetrain-export-") as name:
        (folder := Path(name) / EXPORT_FOLDER).mkdir()
        yield folder


def _perturb_weights(array: Float32) -> Float32:
    """Return slightly other weights. A variance stays positive."""
    return array * np.float32(0.9) + np.float32(0.01)


def _without_export(trainer: TrainerSpec) -> NoExport:
    return NoExport(f"{trainer.file} has no export(weights, folder)", is_expected=False)
