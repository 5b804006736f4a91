"""Runs leave out the test examples on which their base version, or a compared one, has trained."""

import pytest

from edgetrain import keys
from edgetrain.contracts import DatasetPointer, Lineage, PublishModelRequest, RoundRequest, TrainClientRequest
from edgetrain.errors import InvalidRunInput
from edgetrain.importing.trained_tests import add_private_runs
from edgetrain.models.evaluation.comparison import compare_versions
from edgetrain.server.history.reading import read_facts
from edgetrain.server.rounds.evaluate_model import evaluate_model
from edgetrain.server.rounds.publish_model import publish_model
from edgetrain.server.rounds.run_loop import execute_run
from edgetrain.server.rounds.train_client import train_client
from edgetrain.server.rounds.verification.verify_run import verify_run
from edgetrain.server.state.current_task import read_index, write_index
from edgetrain.server.state.live_version import read_manifest
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.new_tests import find_known_tests
from edgetrain.simulation.federation import wrap_as_federation
from tests.helpers.rounds.federation import RUN

#: The first 15 of the 40 test examples.
KNOWN = f"{2**15 - 1:x}"
PRIVATE = {"task": "toy", "privacy": {"clip_norm": 1, "noise_multiplier": 1}}
LINE = "Only new examples count: 25 of 40"


def train(federation, name, **given):
    run = {"task": "toy", "rounds": 1, "clients_per_round": 3, **given}
    stores, sessions = federation.stores, federation.sessions

    def train_batches(cohort, batches):
        for batch in batches:
            request = TrainClientRequest(run_id=name, round=1, batch=batch, deadline=cohort.deadline)
            train_client(sessions, federation.programs, request)

    execute_run(stores, sessions, federation.programs, name, run, train_batches, lambda _: None)
    return read_facts(stores, name)


def measure(federation, name, **given):
    federation.start(name, rounds=0, **given)
    request = RoundRequest(run_id=name, round=1, is_last=True)
    evaluate_model(federation.stores, federation.sessions, federation.programs, request)
    publish_model(federation.stores, PublishModelRequest(run_id=name))
    return read_facts(federation.stores, name)


def import_again(federation, known):
    """Train version 1, and import data of whose test set it knows some rows."""
    train(federation, RUN)
    data = federation.stores.data
    changes = {"dataset_id": "d2", "trained_tests": {"d1": known}, "trained_client_tests": ("d1",)}
    write_index(data, read_index(data, "toy").model_copy(update=changes))
    pointer = DatasetPointer(task="toy", dataset_id="d2", index_key=keys.dataset_index("toy", "d2"))
    data.put(keys.dataset_pointer("toy"), pointer.model_dump_json().encode())


def test_a_version_and_those_that_continue_it_are_measured_on_the_new_examples(federation):
    import_again(federation, KNOWN)
    continued = train(federation, "continued", base_version=1)
    anew = train(federation, "anew")
    assert (anew.verdict.assessment.examples, anew.verdict.caveats) == (40, ())
    alone = measure(federation, "alone", base_version=2)
    for facts in (continued, alone, measure(federation, "compared", base_version=3, compared_with=1)):
        assert facts.verdict.assessment.examples == 25
        assert LINE in facts.verdict.summary
        assert min(example.row for example in facts.verdict.assessment.worst) >= 15
    assert alone.evaluation.metrics == continued.last.metrics
    assert not compare_versions(*(read_manifest(federation.stores.models, "toy", one) for one in (2, 3))).is_same_data
    assert verify_run(federation.stores.runs, federation.stores.models, "continued").findings == ()
    with pytest.raises(InvalidRunInput, match="clients' own test sets"):
        federation.start("of-clients", base_version=1, evaluation_clients=1)
    with pytest.raises(InvalidRunInput, match="compared_with is 9"):
        federation.start("missing", rounds=0, base_version=1, compared_with=9)


@pytest.mark.parametrize(("known", "why"), [(None, "nothing shows"), (f"{2**21 - 1:x}", "on 21 of the 40")])
@pytest.mark.parametrize("rounds", [0, 1])
def test_without_enough_new_examples_there_is_no_figure(federation, known, why, rounds):
    import_again(federation, known)
    with pytest.raises(InvalidRunInput, match=f"{why}.*start afresh with `edgetrain federate --task toy`"):
        federation.start("refused", rounds=rounds, base_version=1)
    assert train(federation, "afresh").verdict.assessment.examples == 40


def test_a_private_version_is_known_by_its_run(federation):
    import_again(federation, KNOWN)
    stores = federation.stores
    run = read_run_record(stores.runs, RUN)
    private = run.model_copy(update={"input": run.input.model_copy(update={"privacy": parse_input(PRIVATE).privacy})})
    stores.runs.put(keys.run_record(RUN), private.model_dump_json().encode())
    index = add_private_runs(wrap_as_federation(stores), read_index(stores.data, "toy"))
    version = read_manifest(stores.models, "toy", 1)
    found = [
        find_known_tests(index, [version.model_copy(update={"lineage": Lineage(run_id=name)})], stores.models.get)
        for name in (RUN, "later")
    ]
    assert found == [int(KNOWN, 16), 0]
