"""Measure a version's `model.onnx` on a stored test set, and keep the finding with the version.

A task with a *trainer*, its own training code, is served as the `model.onnx` (the *graph*) that the trainer exports.
That file may answer differently from the trainer, so both are scored on the same examples. The *finding* is an
`OnnxCheck`: the export's hash, whether the two differ, and their scores. An `Exporter` loads the trainer, and calls its
`export`.

`versions/attaching.py` calls `measure_once` when a version goes live, and a simulation calls `measure_on_test_set` at
its end. A trainer *with `read`* reads the clients' folders itself, and gets no arrays.
"""

from collections.abc import Callable, Iterator, Mapping

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.contracts.onnx_checks import OnnxCheck
from edgetrain.errors import DataInvalid
from edgetrain.exporting.exports import Exporter, Weights
from edgetrain.exporting.onnx_examples import Examples
from edgetrain.exporting.onnx_measuring import measure_onnx
from edgetrain.federated.privacy.origins import has_public_test
from edgetrain.importing.client_folders import ClientFolders
from edgetrain.models.evaluation.onnx_checks import read_onnx_check
from edgetrain.models.runtime.stored_examples import decode_examples
from edgetrain.server.state.current_task import find_index
from edgetrain.server.validation.data_and_program import difference
from edgetrain.storage.base import ObjectStore, read_verified


def measure_on_test_set(
    federation: Federation,
    manifest: Manifest,
    exporter: Exporter,
    export: Callable[[], Mapping[str, bytes]],
    weights: Weights,
) -> OnnxCheck | None:
    """Measure the files that `export` returns on the task's imported test set, and store the finding.

    The graph and its trainer answer the same examples, and their scores are compared. The result is None if that is not
    possible; nothing is stored then.
    """
    sets = _read_test_sets(federation.data, manifest, exporter.spec)
    if (check := measure_onnx(export, exporter.load_trainer, weights, sets, exporter.note)) is not None:
        store_onnx_check(federation.models, manifest, check)
    return check


def measure_once(
    federation: Federation, manifest: Manifest, exporter: Exporter, files: Mapping[str, bytes], weights: Weights
) -> None:
    """Measure the export that a version serves on the imported test set, unless that has been done.

    If it cannot be measured, a stored finding is replaced by an empty one, because it may be about another export.
    """
    from edgetrain.exporting.exported_onnx import hash_export  # imports onnx, which only a graph needs

    earlier = read_onnx_check(manifest, federation.models.get)
    sha256 = hash_export(files)
    # `differs` is None in an empty finding, which does not count as a measurement.
    if earlier is not None and earlier.differs is not None and earlier.export_sha256 == sha256:
        return
    if measure_on_test_set(federation, manifest, exporter, lambda: files, weights) is None and earlier is not None:
        store_onnx_check(federation.models, manifest, OnnxCheck(export_sha256=sha256, differs=None))


def store_onnx_check(models: ObjectStore, manifest: Manifest, check: OnnxCheck) -> None:
    """Store a finding with its version, in place of an earlier one.

    An earlier finding that the same export differs is kept, even if the export agrees on other examples.
    """
    earlier = read_onnx_check(manifest, models.get)
    if earlier and earlier.differs and not check.differs and earlier.export_sha256 == check.export_sha256:
        return
    # The scores have no noise, so a private version keeps only whether the two differ.
    stored = check.model_copy(update={"scores": None}) if manifest.lineage.is_private else check
    key = keys.onnx_check(manifest.task, manifest.version)
    models.put(key, stored.model_dump_json().encode(), content_type="application/json")


def _read_test_sets(data: ObjectStore, manifest: Manifest, spec: TaskSpec) -> Iterator[Examples]:
    """Yield the task's test set, or each client's test set for a trainer with `read` that has no public one.

    Raises `DataInvalid` if none may be used. This is a generator, so that happens inside `measure_onnx`, which turns
    the error into a note.
    """
    index = find_index(data, manifest.task)
    if index is None or not index.test_examples:
        raise DataInvalid("the task has no test set here")
    if manifest.lineage.is_private and not has_public_test(index):
        raise DataInvalid("a private run publishes nothing else about its clients' test examples")
    # A trainer with `read` needs data that were imported as the clients' folders, and no other task can use those.
    if spec.reads_own_data != (index.source.get("kind") == ClientFolders.kind) or difference(index, spec) is not None:
        raise DataInvalid("the imported test set has other inputs or labels than this version")
    for entry in index.client_tests if spec.reads_own_data and not has_public_test(index) else [index.test]:
        yield decode_examples(spec, read_verified(data, entry.key, entry.sha256))
