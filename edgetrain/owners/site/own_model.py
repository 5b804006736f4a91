"""Save the personal model that a site has kept after a run as a whole model's folder, for `Site.model`.

The site stores only the weights, a description and the `task.json`. For trees that is enough to make the model's
file. A network also needs the files of the run's shared model, whose weights are then replaced.

`task.json` is the task's `spec`. It `is_standalone` if the model is a forest, and not a network. To *stage* a model is
to write its files into a working folder. A `ModelSource` does that when `save_model` asks for it, and a `StagedModel`
is the result.
"""

from collections.abc import Callable
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.cloud.session import open_offline_session
from edgetrain.common.reporter import Reporter
from edgetrain.common.text.option_words import option
from edgetrain.common.whole_files import write_files
from edgetrain.contracts import TaskSpec
from edgetrain.errors import UsageError
from edgetrain.exporting.exports import Weights
from edgetrain.exporting.model_source import ClientModel, ModelSource
from edgetrain.exporting.saved_files import HISTORY_FILE, REPORT_FILE
from edgetrain.exporting.saving import Format, save_model
from edgetrain.exporting.sources import open_saved_folder, personalize, remake_model_file
from edgetrain.exporting.staged_models import StagedModel
from edgetrain.federated.weights import decode
from edgetrain.storage.base import ObjectStore, find_record

#: Publishing a version may change these fields of `task.json`.
#: All others have to be those that the site has trained with.
CHANGED_BY_PUBLISHING: Final = frozenset({"learner", "thresholds"})


def save_site_model(
    store: ObjectStore,
    site: str,
    run_id: str,
    folder: Path,
    shared: Path | Callable[[], ModelSource],
    reporter: Reporter,
) -> None:
    """Write the model that a site has stored after a run into a folder.

    `shared` is the folder of the shared model, or a function that fetches it. Trees are saved without that call.

    Raises:
        UsageError: `shared` has another model, or `folder` cannot be written.
    """
    if isinstance(shared, Path) and shared.resolve() == folder.resolve():
        raise UsageError(
            f"saving would replace the shared model in {shared}: expected another folder for {option('save')}"
        )
    body = store.get(keys.own_model(site, run_id))
    site_weights = decode(body)
    spec = find_record(store, keys.own_model_spec(site, run_id), TaskSpec)
    description = f"This is the model that site {site} has kept after run {run_id}."
    if store.find(description_key := keys.own_model_description(site, run_id)) is not None:
        description = f"{description} {store.get(description_key).decode()}".strip()
    about = ClientModel(client=site, description=description)

    def check_fit(model: StagedModel) -> Weights:
        if not _fits(model, site_weights, spec):
            raise UsageError(
                f"the shared model is one of task {model.spec.task} that does not fit the site's: "
                f"expected, as {option('shared')}, the folder of the version that run {run_id} has published"
            )
        return site_weights

    if isinstance(shared, Path):
        source = open_saved_folder(open_offline_session(reporter), shared, None)
    elif spec is not None and spec.is_standalone:
        source = ModelSource(_stage_trees(spec, body), reporter.note)
    else:
        source = shared()
    # These files describe the run and not the site's model, so they are left out. `personalize` passes the shared model
    # to `check_fit`, and replaces its weights with those that are returned.
    of_run = (REPORT_FILE, HISTORY_FILE)
    save_model(personalize(source, site, check_fit, lambda: about, without=of_run), folder, Format())


def _stage_trees(spec: TaskSpec, weights: bytes) -> Callable[[Path], None]:
    def stage(folder: Path) -> None:
        files = {
            keys.SPEC_FILE: f"{spec.model_dump_json(indent=2)}\n".encode(),
            keys.WEIGHTS_FILE: weights,
            # Trees are exported from their weights, so no earlier file is needed.
            keys.MODEL_FILE: remake_model_file(b"", spec, decode(weights)),
        }
        write_files(folder, files)

    return stage


def _fits(shared: StagedModel, own: Weights, spec: TaskSpec | None) -> bool:
    """Return whether the site's weights can replace those of a shared model. Forests may differ in size."""
    compared = TaskSpec.model_fields.keys() - CHANGED_BY_PUBLISHING
    if spec is not None and any(getattr(spec, name) != getattr(shared.spec, name) for name in compared):
        return False
    if shared.spec.is_standalone:
        # The shapes of two forests cannot be compared, so one tensor name in common is enough.
        return not own.keys().isdisjoint(shared.weights)
    return {name: one.shape for name, one in own.items()} == {name: one.shape for name, one in shared.weights.items()}
