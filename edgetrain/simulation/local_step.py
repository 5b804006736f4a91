"""The *local step* of a run with `personal=True`, for clients whose data were imported.

After the last round, each client chooses among the shared model, that model trained further on its own examples, and a
model trained alone (`models/personal/step.py`). Devices and sites do this themselves. For imported clients, this
machine does it when their model is asked for (ADR 72).

The step is deterministic, so no bucket stores its result, and an erasure has nothing further to delete.

A simulation creates a `LocalStep` when it ends (`sdk/simulation/outcome.py`). For a deployment's run,
`personal_models.py` calls `open_local_step`. The *shared model* is the run's result, and `shared` its weights. The
*index* describes the run's data set. Its *members* are the clients with training examples. A *test client* has only
test examples, and has taken no part in the run.
"""

from collections.abc import Callable
from functools import cached_property, partial
from typing import NamedTuple

from edgetrain import limits
from edgetrain.cloud.federation import Federation
from edgetrain.common.temporary_folder import TemporaryFolder
from edgetrain.common.text.option_words import option
from edgetrain.contracts import RunRecord
from edgetrain.contracts.personal_choice import Choice
from edgetrain.errors import DataNotFound
from edgetrain.federated import weights
from edgetrain.federated.auxiliary_tensors import Tensors
from edgetrain.models.evaluation.personal_words import describe_personal_model
from edgetrain.models.personal.result import PersonalModel
from edgetrain.models.personal.step import make_personal_model
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.trainers.thread_limits import libraries_limited_to
from edgetrain.server.rounds.evaluate_model import adapt_norm_statistics
from edgetrain.server.rounds.shared import RoundStores
from edgetrain.server.rounds.train_client import ProgramCache
from edgetrain.server.state.run_history import read_index_of
from edgetrain.server.validation.personal import choose_personal_settings
from edgetrain.simulation.baselines.training import SideRuns


class Chosen(NamedTuple):
    """Which of the candidate models a client keeps, and a sentence for the user that says why."""

    choice: Choice
    sentence: str


class LocalStep:
    """Makes the personal models for one version. Each is made once, and kept in a temporary folder.

    `load_program` loads the run's training program, and is called only when the first model is made. `records` is the
    temporary folder that contains a simulation's `stores`. It is only held, so that it exists as long as this object.
    """

    def __init__(
        self,
        stores: RoundStores,
        run: RunRecord,
        load_program: Callable[[], Program],
        records: TemporaryFolder | None = None,
    ) -> None:
        self._stores = stores
        self._load_program = load_program
        self._records = records
        # Without a base version, the run's first weights are the task's initial ones. The model that a client
        # trains alone must start from those: other clients have trained a base version, and it may have been deleted.
        self._run = run.model_copy(update={"input": run.input.model_copy(update={"base_version": None})})
        self._index = read_index_of(stores.data, run)
        self._members = {member.client: member for member in self._index.clients}
        self._tests = {test.client: test for test in self._index.client_tests}
        self._folder = TemporaryFolder()
        #: By client, for the personal models that were made so far.
        self.chosen: dict[str, Chosen] = {}

    @property
    def clients(self) -> list[str]:
        """Return the clients that have trained, and the test clients."""
        return [*(self._members | self._tests)]

    @cached_property
    def _side(self) -> SideRuns:
        """Return the reader of the clients' examples, which also has the program and the first weights."""
        return SideRuns(self._stores, self._run, self._load_program())

    def read_weights(self, client: str, shared: Tensors) -> Tensors:
        """Return the weights of a client's personal model, and make it if necessary. Raises as `make` does."""
        self._require_examples(client)
        if client not in self.chosen:
            self.make(client, shared)
        return weights.decode((self._folder.path / client).read_bytes())

    def make(self, client: str, shared: Tensors) -> PersonalModel:
        """Run the step on a client's examples. A test client has taken no part, so all its examples can train.

        Raises:
            DataNotFound: the client was erased, or the run's data set was pruned.
        """
        self._require_examples(client)
        side = self._side
        has_taken_part = client in self._members
        # A member trains on its training examples, and has its test examples as `held_out`, if there are any.
        read = partial(side.read, with_sources=True)
        training = read(self._members[client] if has_taken_part else self._tests[client])
        held_out = read(self._tests[client]) if has_taken_part and client in self._tests else None
        # If clients keep their own moving means and variances, the shared model first gets those of this client,
        # unless they would show a small group.
        if len(training[0]) >= limits.MIN_GROUP:
            shared = adapt_norm_statistics(self._run, side.program, dict(shared), training)
        with libraries_limited_to(1):  # so that the number of cores cannot change the last bits
            personal = make_personal_model(
                side.program,
                shared,
                training,
                held_out,
                has_taken_part=has_taken_part,
                first=side.first_weights,
                settings=choose_personal_settings(self._run, side.spec),
                seed=self._run.input.seed,
                client=client,
            )
        (self._folder.path / client).write_bytes(weights.encode(personal.weights))
        sentence = describe_personal_model(f"Client {client}", personal.choice, personal.reason, personal.scarce)
        self.chosen[client] = Chosen(personal.choice, sentence)
        return personal

    def _require_examples(self, client: str) -> None:
        """Raise `DataNotFound` if the client's examples no longer exist. Its model must then not be returned either."""
        if client in self._index.erased:
            raise DataNotFound(f"client {client!r} was erased, and its personal model with it")
        member = self._members.get(client) or self._tests[client]
        if self._stores.data.find(member.key) is None:
            raise DataNotFound(
                f"the examples of client {client!r} in run {self._run.run_id} were deleted, "
                f"and its personal model is made from them: start a new run with {option('personal')}"
            )


def open_local_step(federation: Federation, run: RunRecord) -> LocalStep:
    """Return the local step of a deployment's run. It keeps no features of the clients' examples on this machine."""
    stores = RoundStores(
        federation.data, federation.runs, federation.models, federation.state_table, federation.tickets
    )
    return LocalStep(stores, run, partial(ProgramCache().get, stores, run.task, run.program_id, run.thresholds))
