"""Read published versions from ModelsBucket for the API's routes.

A version is a folder `TASK/NUMBER/` with a manifest, and `served.json` names a task's live version. A warm function
caches a version's files for a minute, but reads the list of versions and the live version each time. What is missing is
raised as `RequestRefused` with the API's code, so routes need no handling of their own.

A *detector* finds objects in images. ONNX files can be *attached* to a version after its publication, so its stored
manifest does not list them.
"""

import time
from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Final

from pydantic import ValidationError

from edgetrain import keys
from edgetrain.contracts import Contract, DetectorSpec, Manifest, ServedPointer, TaskSpec
from edgetrain.contracts.predictions import ModelInterface
from edgetrain.contracts.verdicts import Comparison
from edgetrain.errors import DataInvalid, ModelNotFound, ObjectNotFound, RequestRefused
from edgetrain.ids import checked_id
from edgetrain.models.evaluation.onnx_checks import read_onnx_caveats
from edgetrain.models.inference.interfaces import read_served_interface
from edgetrain.models.inference.versions import add_attached_onnx, check_usable, read_attached_onnx
from edgetrain.server.api.http import WHOLE, shown
from edgetrain.server.api.ports import VersionStore
from edgetrain.server.comparison.decision import Decision
from edgetrain.server.state.comparisons import read_comparison
from edgetrain.server.state.deleted_versions import refuse_deleted_version, select_manifests

#: Number of cached manifests in a warm function; each has a few kilobytes.
REMEMBERED: Final = 512
#: Files are cached only this long, because erasing a client may change a manifest.
MAX_CACHED_SECONDS: Final = 60


class Catalogue:
    """The versions in one bucket."""

    def __init__(self, store: VersionStore, clock: Callable[[], float] = time.time) -> None:
        self._store = store
        self._clock = clock
        self._cleared_at = clock()
        self._cached = lru_cache(REMEMBERED)(store.get)
        self.read_uncached = store.get

    def _stored(self, key: str) -> bytes:
        if self._clock() - self._cleared_at > MAX_CACHED_SECONDS:
            self._cached.cache_clear()
            self._cleared_at = self._clock()
        return self._cached(key)

    def versions(self, task: str) -> list[int]:
        """Return the published versions of a task, newest first.

        A version is published when it has a manifest, until it is deleted.

        Raises:
            RequestRefused: the task has no published version, or its name is invalid.
        """
        numbers = self.published(checked_task(task)).get(task)
        if numbers is None:
            raise _no_task(task)
        return numbers

    def published(self, task: str | None = None) -> dict[str, list[int]]:
        """Return the published versions by task, newest first: those of all tasks, or of one."""
        by_task: dict[str, list[int]] = {}
        for key in select_manifests(self._store.keys(keys.models_prefix(task))):
            parts = key.removeprefix(keys.models_prefix()).split("/")
            # A manifest's key has the parts task, number and file name.
            if len(parts) == 3 and WHOLE.fullmatch(parts[1]):
                by_task.setdefault(parts[0], []).append(int(parts[1]))
        return {name: sorted(numbers, reverse=True) for name, numbers in by_task.items()}

    def list_tasks(self) -> list[str]:
        """Return the tasks that have a folder of versions."""
        return sorted(self._store.list_folders(keys.models_prefix()))

    def list_up_to_newest(self, task: str) -> list[int]:
        """Return a task's newest published version and all numbers that were used before it, newest first.

        This is quicker than `published`, because it lists no files of older versions. So those may be deleted ones.
        """
        folders = self._store.list_folders(keys.models_prefix(task))
        numbers = sorted((int(name) for name in folders if WHOLE.fullmatch(name)), reverse=True)
        for position, version in enumerate(numbers):
            # The empty file name gives the version's folder. A deleted or unfinished version has no manifest that
            # counts.
            if select_manifests(self._store.keys(keys.model_file(task, version, ""))):
                return numbers[position:]
        return []

    def manifest_bytes(self, task: str, version: int, *, cached: bool = True) -> bytes:
        """Return a version's manifest as stored.

        Raises:
            RequestRefused: there is no such version.
        """
        get: Callable[[str], bytes] = self._stored if cached else self._store.get
        try:
            return get(keys.model_file(checked_task(task), version, keys.MANIFEST_FILE))
        except ObjectNotFound as error:
            raise RequestRefused(f"task {task} has no version {version}", code="version_not_found") from error

    def manifest(self, task: str, version: int) -> Manifest:
        """Return a version's manifest.

        Raises:
            RequestRefused: there is no such version.
            DataInvalid: the stored manifest is invalid.
        """
        return _record(Manifest, self.manifest_bytes(task, version), f"the manifest of {task}, version {version}")

    def refuse_deleted(self, task: str, version: int) -> None:
        """Raise `RequestRefused` if only the version's records are left."""
        try:
            refuse_deleted_version(self._store.get, checked_task(task), version)
        except ModelNotFound as error:
            raise RequestRefused(str(error), code="version_not_found") from error

    def with_attached(self, task: str, version: int) -> Manifest:
        """Return a version's manifest with the files that were attached later. Raises as `manifest` does."""
        return add_attached_onnx(self.manifest(task, version), self._stored)

    def read_onnx_caveats(self, manifest: Manifest) -> tuple[str, ...]:
        """Return the caveats of a result of `with_attached`.

        They are not cached, because a later measurement changes them.
        """
        return read_onnx_caveats(manifest, self._store.get)

    def interface(self, task: str, version: int) -> ModelInterface:
        """Return what a live version takes and answers. Raises as `description` does."""
        return read_served_interface(self.description(task, version), version, self._stored)

    def compare(self, new: Manifest, old: Manifest) -> Comparison:
        """Compare two versions by their metrics and their interfaces."""
        return read_comparison(self._stored, new, old)

    def attached_min_score(self, task: str, version: int) -> float | None:
        """Return the score threshold of a version's `model.onnx`, if that is a detector."""
        attached = read_attached_onnx(task, version, self._stored)
        return None if attached is None else attached[0].min_score

    def usable(self, task: str, version: int) -> Manifest:
        """Return the manifest of a version that endpoints should run.

        Raises:
            RequestRefused: there is no such version, or it has no model that they run.
        """
        manifest = self.with_attached(task, version)
        try:
            check_usable(manifest)
        except ModelNotFound as error:
            raise RequestRefused(str(error), code="not_a_detector") from error
        return manifest

    def served_pointer(self, task: str) -> str | None:
        """Return the content of a task's `served.json`, or None before its first promotion."""
        try:
            return self._store.get(keys.served_pointer(checked_task(task))).decode(errors="replace")
        except ObjectNotFound:
            return None

    def labelled(self, task: str, first_versions: Mapping[str, int | None]) -> int | None:
        """Return the version whose labels the task's endpoint returns; without an endpoint, the newest version.

        `first_versions` maps each task with an endpoint to the version that it serves before any promotion, or to None
        if there is no such version.

        Raises:
            RequestRefused: the task has neither an endpoint nor a published version.
        """
        live = self.live(task, first_versions)
        return self.versions(task)[0] if live is None and task not in first_versions else live

    def live(self, task: str, first_versions: Mapping[str, int | None]) -> int | None:
        """Return the version that answers for a task, if there is one.

        Before any promotion, that is the task's entry in `first_versions`: the version that its endpoint came with.
        """
        pointer = self.served_pointer(task)
        if pointer is None:
            return first_versions.get(task)
        return _record(ServedPointer, pointer.encode(), f"the record of the live version of {task}").version

    def labels(self, task: str, version: int) -> tuple[str, ...]:
        """Return the names of a version's classes.

        Raises:
            RequestRefused: the version has neither detector.json nor task.json.
        """
        return tuple(self.description(task, version).labels)

    def description(self, task: str, version: int) -> DetectorSpec | TaskSpec:
        """Return a version's detector.json, or else its task.json.

        Raises:
            RequestRefused: the version has neither.
        """
        what = f"the labels of {task}, version {version}"
        kinds: dict[str, type[DetectorSpec | TaskSpec]] = {keys.DETECTOR_FILE: DetectorSpec, keys.SPEC_FILE: TaskSpec}
        for name, kind in kinds.items():
            try:
                body = self._stored(keys.model_file(task, version, name))
            except ObjectNotFound:
                continue
            return _record(kind, body, what)
        raise RequestRefused(f"task {task}, version {version}, has no labels", code="file_not_found")


def checked_task(task: str) -> str:
    """Return `task` if it is a valid task name.

    Raises:
        RequestRefused: it is not, so no such task exists.
    """
    try:
        return checked_id(task, "task")
    except ValueError as error:
        raise _no_task(task) from error


def checked_version(text: str) -> int:
    """Parse the number of a version.

    Raises:
        RequestRefused: it is not a whole number, 1 or above.
    """
    if not WHOLE.fullmatch(text) or int(text) < 1:
        raise RequestRefused(
            f"the version is {shown(text)}: expected a whole number of 1 or more", code="version_invalid"
        )
    return int(text)


def require_passing(version: int, decision: Decision) -> None:
    """Raise `RequestRefused` unless the gate lets a version go live."""
    if decision.is_good_enough:
        return
    message = f"version {version} is not deployed without force: {decision.why}"
    if "worse" in decision.reasons:
        raise RequestRefused(message, code="worse_than_live")
    raise RequestRefused(message, code="worse_than_constant")


def _no_task(task: str) -> RequestRefused:
    return RequestRefused(f"task {shown(task)} has no published version", code="task_not_found")


def _record[Record: Contract](kind: type[Record], body: bytes, what: str) -> Record:
    try:
        return kind.model_validate_json(body)
    except ValidationError as error:
        raise DataInvalid(f"{what} cannot be read: {error.errors()[0]['msg']}") from error
