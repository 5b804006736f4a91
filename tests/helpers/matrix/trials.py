"""Take a cell through a user's commands: make its task, train it in its place,
and ask for answers at every entrance.
"""

import base64
import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from itertools import count
from pathlib import Path

import numpy as np
import pytest

import edgetrain
from edgetrain.clients.device.terms import terms_of_options
from edgetrain.documents.runs import RunDocument
from edgetrain.errors import RunNotFound
from edgetrain.tasks.files.trainer_file import code_of
from tests.helpers.cloud.session import DeployedApi
from tests.helpers.matrix import checks, owners
from tests.helpers.matrix.cells import TRAINER, Cell
from tests.helpers.matrix.commands import Refused, run_command
from tests.helpers.matrix.data import CLIENTS, Data, write_data
from tests.helpers.matrix.options import list_cell_options, list_training_options
from tests.helpers.matrix.tasks import list_build_options, list_data_options, write_task

#: The API takes no more for its largest models.
MAX_REQUEST_FILES = 4


class Trials:
    """Tries cells in the working directory, and in the cloud of `EDGETRAIN_DATA_DIR`.

    Data and tasks are made once.
    Cells with functions have to come last, so that devices and sites train without an import.
    """

    def __init__(self, api: DeployedApi, operator: edgetrain.Deployment, devices: list[Path]) -> None:
        self._api = api
        self._operator = operator
        self._devices = devices
        self._folder = Path.cwd()
        self._caller = api.new_client("edgetrain/predict")
        self._write_once = cache(write_data)
        self._run_once = cache(run_command)
        self._numbers = count(1)

    def train(self, cell: Cell) -> None:
        """Check that the cell learns, and that every entrance gives the same answers."""
        data = self._prepare_data(cell)
        train = self._simulate if cell.place == "simulation" else self._federate
        run, answers, served = train(cell, self._prepare_task(cell), data)
        checks.check_run(cell, run)
        if not cell.needs_many_clients:
            checks.check_learned(cell, answers, data.truth)
        for documents in served:
            checks.check_same_answers(cell, documents, answers)

    def plan(self, cell: Cell) -> None:
        """Check that the deployment accepts the cell's run."""
        with self._prepare_run(cell) as (options, _):
            run_command("plan", *options)

    def read_refusal(self, cell: Cell) -> str:
        """Return the message that refuses the cell, after checking that no run has begun."""
        name = self._make_name()
        command = ("simulate", "--out", name) if cell.place == "simulation" else ("federate",)
        with pytest.raises(Refused) as refused, self._prepare_run(cell) as (options, _):
            run_command(*command, "--run-id", name, *options)
        with pytest.raises(RunNotFound):
            self._api.cloud.federation.state_table.run(name)
        assert not any(Path(name).rglob("rounds"))
        return str(refused.value)

    def _simulate(self, cell: Cell, task: Path, data: Data):
        saved = self._folder / self._make_name()
        with self._prepare_run(cell) as (options, _):
            printed = run_command("simulate", *options, *list_training_options(cell), "--save", saved, "--json").stdout
        on_device = self._ask_device(task, data, "--model", saved)
        return RunDocument.model_validate_json(printed), edgetrain.predict(saved, data.new), [on_device]

    def _federate(self, cell: Cell, task: Path, data: Data):
        run_id = self._make_name()
        with self._prepare_run(cell) as (options, workers):
            run_command("federate", *options, *list_training_options(cell), "--run-id", run_id, "--detach")
            run = owners.work_until_done(self._operator.run(run_id), workers).run
        version = run.model.version
        # A trainer's file exports the model that is served.
        # Other cells train the same task with other settings, so the live version may be a better one.
        run_command("models", "promote", task if cell.model == TRAINER else task.stem, "--version", version, "--force")
        run_command("models", "rollout", task.stem, version)
        answers = self._operator.models.predict(task.stem, data.new, version=version)
        return run, answers, [self._ask_device(task, data), self._ask_api(task, data)]

    @contextmanager
    def _prepare_run(self, cell: Cell) -> Iterator[tuple[list, list[owners.Worker]]]:
        """Yield the options of the cell's run, and the owners that wait for it."""
        task = self._prepare_task(cell)
        data = self._prepare_data(cell)
        # With the task's name in place of its file, a run takes the program that the cloud has.
        options = ["--task", task if cell.place == "simulation" else task.stem, *list_cell_options(cell)]
        workers = []
        with ExitStack() as stack:
            if cell.place == "simulation":
                options += [*list_data_options(cell, data), "--no-baselines", "--cores", 1]
            elif cell.place == "device":
                options += ["--devices", len(CLIENTS)]
                terms = terms_of_options(task.stem, codes=(code_of(task).sha256,) if cell.model == TRAINER else ())
                workers = owners.open_devices(stack, self._devices, terms, data.clients)
            elif cell.place == "site":
                sites = {self._make_name(): data.clients / client for client in CLIENTS}
                options += ["--sites", ",".join(sites)]
                for name, own in sites.items():
                    workers.append(owners.join_site(self._operator, name, cell, task, own))
                    stack.callback(self._operator.sites.remove, name)
            yield options, workers

    def _prepare_data(self, cell: Cell) -> Data:
        return self._write_once(self._folder / "data" / cell.kind / cell.target, cell.kind, cell.target)

    def _prepare_task(self, cell: Cell) -> Path:
        """Return the task's file. The cloud gets its program, and only for functions also its data."""
        data = self._prepare_data(cell)
        file = self._folder / "tasks" / f"{cell.kind}-{cell.model}-{cell.target}.py"
        if not file.exists():
            file.parent.mkdir(exist_ok=True)
            write_task(cell, file, data)
        if cell.place == "lambda":
            self._run_once("data", "import", "--task", file, *list_data_options(cell, data))
        elif cell.place != "simulation":
            self._run_once("tasks", "build", file, *list_build_options(cell))
        return file

    def _make_name(self) -> str:
        return f"{self._folder.name}-{next(self._numbers)}"

    def _ask_device(self, task: Path, data: Data, *options: object) -> list[dict]:
        command = ("device", "run", "--task", task.stem, "--input", data.new, "--once", "--folder", self._devices[0])
        return [json.loads(line) for line in run_command(*command, *options).stdout.splitlines()]

    def _ask_api(self, task: Path, data: Data) -> list[dict]:
        files = sorted(data.new.rglob("*.*"))
        batches = [files[at : at + MAX_REQUEST_FILES] for at in range(0, len(files), MAX_REQUEST_FILES)]
        return [answer for batch in batches for answer in self._post_files(task, batch)]

    def _post_files(self, task: Path, files: list[Path]) -> list[dict]:
        media_type, body = encode_request(files)
        headers = {"Authorization": f"Bearer {self._api.token_of(self._caller)}", "Content-Type": media_type}
        reply = self._api.request("POST", f"/predictions?task={task.stem}", data=body, headers=headers)
        assert reply.status_code == 200, reply.text
        return reply.json()["predictions"]


def encode_request(files: list[Path]) -> tuple[str, str]:
    """Return the media type and the body of a request with one table, one file of arrays, or any other files."""
    if files[0].suffix == ".csv":
        return "text/csv", files[0].read_text()
    if files[0].suffix == ".npz":
        instances = np.load(files[0])["x"].tolist()
    else:
        instances = [{"data": base64.b64encode(file.read_bytes()).decode()} for file in files]
    return "application/json", json.dumps({"instances": instances})
