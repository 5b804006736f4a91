"""Give each client its own test set (`edgetrain data hold-out`).

Evaluation on clients and personal models need examples that stay with a client and are not trained on. Data sets are
immutable, so the result is a new data set, made from the current one.

That command and `Deployment.hold_out` call `hold_out`, and a simulation calls `hold_out_for_own_models` before its
rounds. A `Federation` has the stores of a deployment or a simulation; its `data` is DataBucket. A `DataIndex` describes
one data set: `clients` are the clients' training files, `client_tests` their own test sets, and `source` records how it
was made. A *pointer* names the task's current data set. A *caveat* is a sentence that is shown with the results on a
data set. *Copies* are examples with the same input, which must not be split between training and test.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

import numpy as np

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.common.array_types import Array
from edgetrain.common.text.option_words import option
from edgetrain.contracts import CUSTOM_STRATEGY, SOURCES, ClientData, DataIndex, Encoding
from edgetrain.errors import DataInvalid, UsageError
from edgetrain.federated import weights
from edgetrain.importing.dataset_ids import compute_dataset_id
from edgetrain.importing.encoding import Counts, count_labels, select_client_counts
from edgetrain.importing.side_history import update_history
from edgetrain.importing.stored_sides import count_examples, find_trained
from edgetrain.importing.task_data import Y, compute_sha256, make_current, store_index, store_part
from edgetrain.importing.trained_tests import add_private_runs
from edgetrain.inputs.audio.spec import AUDIO
from edgetrain.inputs.declarations import find_kind
from edgetrain.inputs.logs.spec import LOGS
from edgetrain.server.state.current_task import read_index, read_program
from edgetrain.server.state.strategy_code import read_strategy_code
from edgetrain.server.validation.client_settings import settings_of_run
from edgetrain.server.validation.inputs import parse_input
from edgetrain.tasks.example_identity import Keys, RowIdentifier

#: The share of its examples that a client holds out in a simulation, to choose or measure its own model. The sentences
#: of `hold_out_for_own_models` call it a tenth.
OWN_MODELS_SHARE: Final = 0.1


@dataclass(frozen=True)
class _Parts:
    """A client's examples as two safetensors files: `kept` for training, and `tested`, which may have none."""

    client: str
    kept: bytes
    kept_examples: int
    tested: bytes
    tested_examples: int
    #: Number of training examples by label; empty if they are unknown.
    counts: Counts
    #: Number of test examples on which an earlier model has trained.
    trained: int


def hold_out(
    federation: Federation, task: str, share: float, seed: int, progress: Callable[[int, int], None] | None = None
) -> DataIndex:
    """Move a `share` of each client's examples (rounded down) to a test set, and make the new data set current.

    Examples on which no model has trained are taken first, in an order that `seed` decides. Repeating the call stores
    nothing new. The common test set does not change. Writes the objects first, then the index, then the pointer.

    Raises:
        UsageError: `share` is not between 0 and 1, or the clients already have test sets.
        DataNotFound: no data of this task were imported.
        DataInvalid: a stored object does not match the index.
    """
    if not 0 < share < 1:
        raise UsageError(f"the share is {share}: expected a number above 0 and below 1")
    index = read_index(federation.data, task)
    if index.client_tests:
        remedy = f"runs use them with {option('evaluation_clients')}. For another share, import the data again"
        # "held_out" marks a data set that this function has made. Otherwise the test sets come from the import.
        remedy += " first" if "held_out" in index.source else f" with {option('test_share')}"
        raise UsageError(f"{len(index.client_tests)} clients of task {task!r} already have a test set: {remedy}")
    # First divide each client's examples in memory, because the new id is a hash of the parts. Then store them.
    parts = []
    # The record of the examples that the task's earlier runs and trainings have used.
    history = update_history(federation, task)
    examples = count_examples(index)
    for number, member in enumerate(index.clients):
        if progress is not None:
            progress(number, len(index.clients))
        tensors = _tensors(federation, member)
        # For each example: whether a model has trained on it, and a hash that its copies share.
        trained = find_trained(history.known, tensors["x"], examples)
        identities = _identify(tensors, examples)
        chosen = _choose_tests(identities, trained, share, np.random.default_rng([seed, number]))
        parts.append(_split_examples(tensors, trained, chosen, member, index.encoding))
    source = {**index.source, "held_out": {"share": share, "seed": seed, "dataset_id": index.dataset_id}}
    digests = [compute_sha256(body) for part in parts for body in (part.kept, part.tested)]
    # The models of these very data know every example, even if it cannot be recognised.
    is_known = index.dataset_id in history.datasets or any(part.trained for part in parts)
    knowing = tuple(sorted({*history.datasets})) if is_known else ()
    dataset_id = compute_dataset_id(task, source["held_out"], [*digests, *knowing])
    clients = []
    tests = []
    for part in parts:
        key = keys.client_data(task, dataset_id, part.client)
        clients.append(store_part(federation.data, key, part.client, part.kept, part.kept_examples))
        if part.tested_examples:
            key = keys.client_test_data(task, dataset_id, part.client)
            tests.append(store_part(federation.data, key, part.client, part.tested, part.tested_examples))
    if progress is not None:
        progress(len(parts), len(parts))
    counts = () if index.encoding is None else tuple(np.sum([part.counts for part in parts], axis=0).tolist())
    changes = {"dataset_id": dataset_id, "clients": tuple(clients), "client_tests": tuple(tests), "source": source}
    changes |= {"examples_per_label": counts, "trained_client_tests": knowing}
    changes |= {"labels_by_client": select_client_counts({part.client: part.counts for part in parts})}
    new_index = store_index(federation.data, add_private_runs(federation, index.model_copy(update=changes)))
    make_current(federation.data, new_index)
    return new_index


def hold_out_for_own_models(federation: Federation, run_input: Mapping[str, Any]) -> str | None:
    """Give the clients test sets if the run is personalised and they have none.

    A run is personalised if clients choose a model after its last round (`personal`), or keep their own during the
    rounds, by Ditto, a user's strategy or local layers. Returns a sentence for the user, or None.
    """
    wanted = parse_input(run_input)
    index = read_index(federation.data, run_input["task"])
    if wanted.personal:
        # Windows of logs and sound have near copies, so randomly held-out ones would favour a client's own model.
        if index.client_tests or find_kind(read_program(federation.models, index)[1]) in (LOGS, AUDIO):
            return None
        hold_out(federation, wanted.task, OWN_MODELS_SHARE, wanted.seed)
        return "each client holds out a tenth of its examples, on which it chooses its personal model"
    # Other runs have personal models only through their strategy or their local layers. This test rules most runs out
    # before the strategy's code is read. `test_row_clients` means that whole clients are held out.
    if (
        (index.client_tests and not index.test_row_clients)
        or wanted.privacy is not None
        or not (wanted.local_layers or wanted.strategy.name in ("ditto", CUSTOM_STRATEGY))
    ):
        return None
    code = read_strategy_code(federation.models, wanted.strategy)
    if not settings_of_run(wanted, read_program(federation.models, index)[1], code).is_personal:
        return None
    if index.test_row_clients:
        return (
            "test clients do not train, so their own models are the global one: "
            f"use {option('test_share')} to measure personal models"
        )
    hold_out(federation, wanted.task, OWN_MODELS_SHARE, wanted.seed)
    return "each client holds out a tenth of its examples, on which its own model is measured"


def _tensors(federation: Federation, member: ClientData) -> dict[str, Array]:
    """Read a client's stored examples by tensor name. Raise `DataInvalid` if they do not match the index."""
    body = federation.data.get(member.key)
    if compute_sha256(body) != member.sha256:
        raise DataInvalid(f"{member.key}: the stored object does not match the SHA-256 {member.sha256} in the index")
    return weights.decode(body)


def _identify(tensors: Mapping[str, Array], examples: int) -> Keys:
    """Return a key for each of a client's examples, which those share that have to stay on one side."""
    # A client that is one source, such as one person, is tested on more of its own examples.
    if SOURCES in tensors and np.ptp(tensors[SOURCES]):
        return tensors[SOURCES].view(np.uint64)
    return RowIdentifier().identify(tensors["x"], tensors[Y], examples).keys


def _choose_tests(identities: Keys, trained: Array, share: float, rng: np.random.Generator) -> Array:
    """Return a mask of the held-out examples: at most the share, untrained ones first, and each with all its copies.

    `identities` has a hash for each example, which copies share. `trained` marks those that a model has trained on.
    """
    # Shuffle, and move the trained examples to the end. Groups of copies are then taken in the order of their first
    # members, for as long as they fit into the share.
    order = rng.permutation(len(identities))
    ordered = identities[order[np.argsort(trained[order], kind="stable")]]
    unique_keys, firsts, counts = np.unique(ordered, return_index=True, return_counts=True)
    groups = np.argsort(firsts)
    return np.isin(identities, unique_keys[groups][counts[groups].cumsum() <= int(share * len(identities))])


def _split_examples(
    tensors: dict[str, Array], trained: Array, chosen: Array, member: ClientData, encoding: Encoding | None
) -> _Parts:
    """Split a client's examples by the mask `chosen` of the test set, and keep their order in both parts."""
    count = int(chosen.sum())
    kept, tested = (
        weights.encode({name: values[rows] for name, values in tensors.items()}) for rows in (~chosen, chosen)
    )
    counts = np.zeros(0, np.int64) if encoding is None else count_labels(tensors[Y][~chosen], encoding)
    return _Parts(member.client, kept, member.num_examples - count, tested, count, counts, int(trained[chosen].sum()))
