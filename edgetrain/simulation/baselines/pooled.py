"""Give `edgetrain compare` a deployed run's examples, read with the same code as those of the pooled baseline."""

from edgetrain.cloud.federation import Federation
from edgetrain.contracts import RunRecord
from edgetrain.models.runtime.programs import Program
from edgetrain.models.runtime.stored_examples import Examples, join_examples
from edgetrain.server.rounds.evaluate_model import read_test_examples
from edgetrain.server.rounds.shared import RoundStores, read_run_index
from edgetrain.server.rounds.train_client import read_client_examples


def read_pooled_examples(federation: Federation, run: RunRecord, program: Program) -> tuple[Examples, Examples]:
    """Return the training examples of all clients as one set, and the test examples whose metrics the run reports."""
    stores = RoundStores(
        federation.data, federation.runs, federation.models, federation.state_table, federation.tickets
    )
    index = read_run_index(stores, run)
    train = join_examples([read_client_examples(stores, program, member) for member in index.clients])
    return train, read_test_examples(stores, program, run, index)
