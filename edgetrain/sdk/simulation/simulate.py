"""`edgetrain.simulate(...)`: execute a whole run in one call, and return its result."""

import secrets
import tempfile
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import numpy as np
import numpy.typing as npt

from edgetrain import keys
from edgetrain.contracts import EvaluatedRound
from edgetrain.datasets.sources import ClientSource
from edgetrain.errors import UsageError
from edgetrain.federated.input_checks import parse_input
from edgetrain.federated.masking.keeper import Keeper, MemoryAnswers
from edgetrain.federated.weights import decode
from edgetrain.reporting.page import report
from edgetrain.reporting.reading import read_facts
from edgetrain.rounds.run_loop import execute_run
from edgetrain.rounds.shared import RoundStores
from edgetrain.sdk.data import Split
from edgetrain.sdk.federation import Federation
from edgetrain.sdk.importing import fitted_task, import_task
from edgetrain.sdk.outputs import Outputs
from edgetrain.sdk.own_data import own_data
from edgetrain.sdk.run_documents import RoundDocument, RunDocument
from edgetrain.sdk.runs import read_run, round_document
from edgetrain.sdk.simulation.clients import PROGRAMS, SharedStores, folder_stores, training
from edgetrain.sdk.strategies import find_own_strategy, upload_strategy
from edgetrain.stores.memory_ledger import MemoryLedger
from edgetrain.stores.run_history import FinishedRound, RunHistory, read_run_record
from edgetrain.support.p256 import new_key
from edgetrain.tasks.base import Task
from edgetrain.tasks.compiler.building import load_or_build
from edgetrain.tasks.registry import get_task
from edgetrain.tasks.silence import quiet

if TYPE_CHECKING:
    from edgetrain.stores.folder import FolderStore

Array = npt.NDArray[np.float32]
#: Placeholders for the names that a deployment has.
OUTPUTS = Outputs("data", "runs", "models", "ledger", "simulation")


@dataclass(frozen=True)
class Simulation:
    """A simulated run: its document, the published model's weights, and its HTML report."""

    run: RunDocument
    weights: Mapping[str, Array]
    report: str

    @property
    def history(self) -> dict[str, npt.NDArray[np.float64]]:
        """Return each metric, the clients' training loss and the seconds, by round."""
        rounds = self.run.rounds
        metrics = {name: np.array([round_.metrics[name] for round_ in rounds]) for name in rounds[-1].metrics}
        losses = [np.nan if round_.train_loss is None else round_.train_loss for round_ in rounds]
        return {**metrics, "train_loss": np.array(losses), "seconds": np.array([round_.seconds for round_ in rounds])}


def simulate(
    task: Task | str,
    *,
    model: str | None = None,
    clients: int = 20,
    alpha: float | None = None,
    data: Split | ClientSource | None = None,
    seed: int = 0,
    folder: Path | None = None,
    processes: int | None = None,
    on_round: Callable[[RoundDocument], None] | None = None,
    say: Callable[[str], None] | None = None,
    strategy: str | Mapping[str, Any] | None = None,
    **run_input: Any,
) -> Simulation:
    """Execute a federated run on this machine with the steps that are deployed. The same input gives the same model.

    `model` is one of the task's models; the default is the first. The task's own data are split among `clients` (`alpha`: 0.3), unless
    `data` has the clients' data. `strategy` is a name, a file with your own strategy, or the whole field `strategy` of a run's input
    (default: the task's, usually `fedavg`). `run_input` are the other fields of a run's input (docs/reference/run-input.md).
    If `folder` is set, all records and updates are kept in it.

    Raises:
        UsageError: the input asks for devices, or `folder` is not empty.
        EdgetrainError: see the errors of an import and of a run.
    """
    chosen = get_task(task) if isinstance(task, str) else task
    described = {"name": strategy} if isinstance(strategy, str) else dict(strategy or {})
    own = find_own_strategy(described.get("name"))
    full_input = {"seed": seed, **run_input, "task": chosen.name, "strategy": {} if own else described}
    if parse_input(full_input).devices:
        raise UsageError("devices cannot take part in a simulation: expected clients_per_round")
    if folder is not None and folder.is_dir() and any(folder.iterdir()):
        raise UsageError(f"{folder} is not empty: choose a new or empty folder")
    run_id = f"{chosen.name}-{secrets.token_hex(4)}"
    load_or_build(fitted_task(chosen, data, model), model, progress=say)
    with ExitStack() as stack:
        place = folder or Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="edgetrain-")))
        ledger = MemoryLedger()
        stores = replace(folder_stores(place, ledger), keeper=Keeper(new_key(), MemoryAnswers()))
        federation = federation_of(stores)
        split = data or own_data(chosen, clients, alpha, seed)
        if own is not None:
            full_input["strategy"] = described
            upload_strategy(federation.models, own, full_input)
        imported = import_task(federation, chosen, split, seed=seed, model=model, progress=lambda _: None)
        with quiet():  # LiteRT prints a greeting
            PROGRAMS.get(stores, chosen.name, imported.program_id)
        history = RunHistory(stores.runs, stores.ledger, stores.tickets)

        def evaluated(played: EvaluatedRound) -> None:
            number = played.closed.round
            if folder is None:  # otherwise they would fill the disk
                cast("FolderStore", stores.runs).forget(keys.update(run_id, number, "x").rpartition("/")[0])
            if on_round is not None:
                finished_round = FinishedRound(played.closed, played.metrics, played.spread, played.evaluated_at)
                record = read_run_record(stores.runs, run_id)
                on_round(round_document(record, history.cohort(run_id, number), finished_round))

        train = stack.enter_context(training(place, stores, processes))
        published = execute_run(stores, SharedStores(stores), PROGRAMS, run_id, full_input, train, evaluated)
        weights = stores.models.get(keys.model_file(chosen.name, published.version, keys.WEIGHTS_FILE))
        return Simulation(read_run(federation, run_id), decode(weights), report(read_facts(stores, run_id)))


class _NoExecutions:
    """Stands in for Step Functions: a simulation has no executions."""

    def describe(self, _arn: str) -> None:
        """See `Executions`."""


def federation_of(stores: RoundStores) -> Federation:
    """Return the stores in the form that an import and a reader of runs need."""
    return Federation(
        outputs=OUTPUTS,
        data=stores.data,
        runs=stores.runs,
        models=stores.models,
        ledger=stores.ledger,
        tickets=stores.tickets,
        executions=cast("Any", _NoExecutions()),
        is_local=True,
    )
