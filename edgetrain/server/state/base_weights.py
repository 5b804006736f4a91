"""Start a task's current program from the weights of a stored version, even if the model has changed since.

`edgetrain.models.warm_start` plans which weights can be *carried* over, for example if classes were added. This module
reads the stored files that it needs for that. Importing it imports NumPy, so some callers import it only on demand.

The version is the *base* of a run or a central training. A *program* is a compiled task in ModelsBucket (`models`),
with its `task.json` (`TaskSpec`) and its initial weights. A `Carry` is the plan: the changes that the version's weights
need, and notes about them for the user. StartRun calls `make_carried_weights`. The other callers only plan, to refuse
an unsuitable base or to get the notes.
"""

from functools import partial

from edgetrain import keys
from edgetrain.contracts import Manifest, TaskSpec
from edgetrain.errors import InvalidRunInput
from edgetrain.federated.weights import decode_as_views, encode
from edgetrain.models.runtime.features import compute_features
from edgetrain.models.warm_start.carry import Carry, plan_carry
from edgetrain.models.warm_start.frozen import Front
from edgetrain.models.warm_start.layers import CannotCarry
from edgetrain.storage.base import ObjectStore, read_record, read_verified


def plan_stored_carry(models: ObjectStore, base: Manifest, program_id: str, *, only_old: bool = False) -> Carry:
    """Plan how a program starts from the version with the manifest `base`, without reading a file of weights.

    With `only_old`, the carried weights only serve to measure that version, and never predict a class that was added
    since.

    Raises:
        InvalidRunInput: the version's weights cannot be carried over to this program.
    """
    files = {file.name: file for file in base.files}
    of_program = partial(keys.program_file, base.task, program_id)
    old, new = (read_record(models, key, TaskSpec) for key in (files[keys.SPEC_FILE].key, of_program(keys.SPEC_FILE)))
    fronts = None
    program = files.get(keys.PROGRAM_FILE)
    # If two different programs both have frozen layers, the plan has to check that these compute the same *features*,
    # which is their output. The two `fronts` are functions that compute them, for the old and the new program.
    if old.features and new.features and program is not None and base.lineage.program_id != program_id:
        fronts = (
            partial(compute_features, read_verified(models, program.key, program.sha256), old),
            partial(compute_features, models.get(of_program(keys.PROGRAM_FILE)), new),
        )
    return plan_for_version(base.version, old, new, fronts, only_old=only_old)


def plan_for_version(
    version: int, old: TaskSpec, new: TaskSpec, fronts: tuple[Front, Front] | None = None, *, only_old: bool = False
) -> Carry:
    """Plan from the `task.json` of a version (`old`) and of a program (`new`). It reads nothing.

    The arguments go to `plan_carry`, whose refusal is raised as `InvalidRunInput` with the version's number.
    """
    try:
        return plan_carry(old, new, fronts, only_old=only_old)
    except CannotCarry as error:
        raise InvalidRunInput(f"base_version is {version}: {error}") from error


def make_carried_weights(
    models: ObjectStore, task: str, version: int, program_id: str, *, only_old: bool = False
) -> bytes:
    """Return the weights file with which a program starts from a version. Raises as `plan_stored_carry` does."""
    base = read_record(models, keys.model_file(task, version, keys.MANIFEST_FILE), Manifest)
    carry = plan_stored_carry(models, base, program_id, only_old=only_old)
    file = next(file for file in base.files if file.name == keys.WEIGHTS_FILE)
    # The program's initial weights supply whatever the version has no values for.
    fresh = decode_as_views(models.get(keys.program_file(task, program_id, keys.WEIGHTS_FILE)))
    return encode(carry.apply(decode_as_views(read_verified(models, file.key, file.sha256)), fresh))
