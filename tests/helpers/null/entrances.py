"""Take a kind's data through each entrance, and return the figure that it states.

Files are written into the working directory. With `sources="none"`, no sources are looked for.
"""

from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from unittest.mock import patch

import edgetrain
from benchmarks.null.kinds import CLIENTS, Figure, Kind
from benchmarks.null.tasks import format_network
from edgetrain.arguments.given import gather_arguments
from edgetrain.clients.device.terms import terms_of_options
from edgetrain.cloud.registry import find_model
from edgetrain.cloud.session import Session
from edgetrain.documents.general import TrainDocument
from edgetrain.documents.runs import RunDocument
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.sdk.runs.evaluating import evaluate_versions
from edgetrain.tasks.files.trainer_file import code_of
from tests.helpers.fakes.folder_deployment import FolderDeployment
from tests.helpers.matrix import owners
from tests.helpers.matrix.cells import TRAINER, Cell
from tests.helpers.matrix.commands import run_command

SEED = 1
#: An owner shares no metrics of fewer than ten sources, which the default share would often leave it.
OWNERS_SHARE = 0.35


@dataclass
class Entrances:
    """Has a method `by_NAME` for each entrance. `name` is that of the task, and new to the operator's cloud."""

    kind: Kind
    name: str = "coins"
    sources: str | None = None
    operator: edgetrain.Deployment | None = None
    devices: tuple[Path, ...] = ()

    def __post_init__(self) -> None:
        self._data = self.kind.write_clients(Path("data").absolute(), SEED)
        self._task = Path(f"{self.name}.py").absolute()
        self._options = {"sources": self.sources} if self.sources else {}
        self._reading = {"test_share": OWNERS_SHARE} | ({"person_column": self.sources} if self.sources else {})
        self._flags = ["--data", self._data, *(["--sources", self.sources] if self.sources else [])]

    def measure(self, entrance: str) -> Figure:
        return getattr(self, f"by_{entrance}")()

    def by_python(self, **options) -> Figure:
        return self.kind.read_figure(self.kind.simulate(self._data, SEED, **self._options, **options).verdict)

    def by_best(self) -> Figure:
        return self.by_python(keep="best")

    def by_personal(self) -> Figure:
        """Return the personal models' score. It has no interval, and gets the shared model's margins."""
        result = self.kind.simulate(self._data, SEED, personal=True, baselines=True, **self._options)
        shared = self.kind.read_figure(result.verdict)
        gain = result.baselines.personal.metrics[self.kind.target.metric] - shared.score
        return Figure(shared.score + gain, shared.low + gain, shared.high + gain, shared.examples)

    def by_command(self) -> Figure:
        task = self.kind.write_trainer(self._task)
        done = run_command("simulate", "--task", task, *self._flags, "--rounds", 1, "--no-baselines", "--json")
        return self.kind.read_figure(RunDocument.model_validate_json(done.stdout).model.verdict)

    def by_central(self) -> Figure:
        from training_jobs import local, train

        self._task.write_text(format_network(self.kind.takes, self.kind.target))
        settings = ("--epochs", 12, "--learning-rate", 0.003, "--out", "job", "--json")
        # A process of its own would import TensorFlow for each cell.
        with patch.object(local, "_run_job_process", lambda folders, _: train.run(folders)):
            printed = run_command("train", "--local", "--task", self._task, *self._flags, *settings).stdout
        return self.kind.read_figure(TrainDocument.model_validate_json(printed[printed.index("\n{") :]).verdict)

    def by_import(self) -> Figure:
        session, version = self._import_and_train()
        return self.kind.read_figure(verdict_on(find_model(session.federation, self.name, version)))

    def by_evaluate(self) -> Figure:
        """Return the figure for one client's files with new sources."""
        session, version = self._import_and_train()
        new = self.kind.write_clients(Path("new"), SEED + 1) / CLIENTS[0]
        return self.kind.read_figure(evaluate_versions(session, self._task, version, new, {}).verdict)

    def by_site(self) -> Figure:
        self._build()
        sites = {f"{self.name}-{client}": self._data / client for client in CLIENTS}
        cell = Cell("", TRAINER, "", "site", "masks")
        reading = "\n".join(f"{name} = {value!r}" for name, value in self._reading.items())
        with ExitStack() as stack:
            workers = []
            for name, data in sites.items():
                workers.append(owners.join_site(self.operator, name, cell, self._task, data, reading))
                stack.callback(self.operator.sites.remove, name)
            return self._federate(workers, sites=[*sites])

    def by_device(self) -> Figure:
        self._build()
        terms = terms_of_options(self.name, codes=(code_of(self._task).sha256,))
        rules = terms.rules.model_copy(update={"read": terms.rules.read.model_copy(update=self._reading)})
        terms = replace(terms, policy=terms.policy.model_copy(update={"tasks": {self.name: rules}}))
        with ExitStack() as stack:
            return self._federate(owners.open_devices(stack, self.devices, terms, self._data), devices=len(CLIENTS))

    def _import_and_train(self) -> tuple[Session, int]:
        given = gather_arguments(task=self.kind.write_trainer(self._task), data=self._data, **self._options)
        deployment = FolderDeployment(Path("cloud").absolute())
        return deployment.session, deployment.import_and_train(given, "first")

    def _build(self) -> None:
        run_command("tasks", "build", self.kind.write_trainer(self._task))

    def _federate(self, workers: list[owners.Worker], **clients) -> Figure:
        run = self.operator.federate(self.name, rounds=1, **clients)
        result = owners.work_until_done(run, workers)
        return self.kind.read_figure(result.verdict, result.run.rounds[-1].metrics)
