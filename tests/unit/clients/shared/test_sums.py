"""Which owners let a learner's sums leave, whatever a ticket says."""

import hashlib

import numpy as np
import pytest

from edgetrain.cli.display.site_log import _describe_sent
from edgetrain.clients.shared.rules import check_summed_examples
from edgetrain.contracts import TaskPolicy, program_hash
from edgetrain.contracts.learners import Trees
from edgetrain.errors import WorkRefused
from edgetrain.federated import weights
from edgetrain.federated.learners.registry import add_learner, create_learner
from edgetrain.models.runtime.alone import train_alone
from edgetrain.models.runtime.learners import StandaloneProgram
from tests.helpers import linear
from tests.helpers.devices.machines import X, Y
from tests.helpers.devices.terms import KEEPER, MASKED, OWN
from tests.helpers.fakes.programs import SPEC
from tests.helpers.owners import OnServer, WithPolicy
from tests.helpers.sites.operator import examples_of

TREES = add_learner(SPEC, Trees(depth=2))
FIRST = create_learner(TREES).make_initial_model()
TEXT = TREES.model_dump_json().encode()
PROGRAM = program_hash(*(hashlib.sha256(body).hexdigest() for body in (b"program", TEXT)))
SUMS = 'shares = ["sums"]'


@pytest.fixture
def of_trees(client):
    client.program = StandaloneProgram(TREES)
    file = client.cloud.file
    return {"spec": file(TEXT), "weights": file(weights.encode(FIRST)), "learner": TREES.learner}


@pytest.mark.parametrize("kind", [WithPolicy, OnServer])
@pytest.mark.parametrize(
    ("of_site", "of_task", "terms", "logged"),
    [
        ("", SUMS, {}, " unmasked sums for trees"),
        ("", f'{SUMS}\nmask_keeper = "{KEEPER}"', MASKED, " masked sums for trees"),
        ("", 'shares = ["metrics", "statistics"]', MASKED, 'add "sums" to shares'),
        ("", f'{SUMS}\nmask_keeper = "{KEEPER}"', {}, "which mask_keeper requires"),
        ("", f"{SUMS}\nmin_group = 101", MASKED, "min_group is 101"),
        ("", f"{SUMS}\nmin_examples = 101", {}, "min_examples is 101"),
        ("", f"{SUMS}\nmin_examples = 1", {"max_examples": 1}, "min_group is 10"),
        ("max_epsilon = 8", SUMS, OWN, "max_epsilon cannot cover"),
        ("max_example_epsilon = 8", SUMS, {}, "max_example_epsilon cannot cover"),
    ],
)
def test_sums_leave_only_as_the_policy_says(client, of_trees, kind, of_site, of_task, terms, logged):
    client.put(a=examples_of("a", 96))
    owner = kind(client)
    file = owner.file()
    task = f'[tasks.toy]\ndata = "../data"\nprograms = ["{PROGRAM}"]\n{of_task}'
    file.write_text('name = "porch"\n' * (kind is OnServer) + f"{of_site}\n{task}")
    owner.file = lambda *_: file
    assert owner.turn(**of_trees, **terms) == ("sums for" in logged)
    entry = owner.log().entries[-1]
    assert logged in f"{_describe_sent(entry.record)} {entry.record.reason} {entry.notes}"


def test_people_are_counted():
    rules = TaskPolicy(min_examples=1)
    check_summed_examples(rules, 100, np.arange(100) % 10)
    with pytest.raises(WorkRefused, match="of 9 "):
        check_summed_examples(rules, 100, np.arange(100) % 9)


def test_a_device_without_a_policy_needs_masks_for_few_examples(client, of_trees):
    def take_part(terms, **options):
        return client.start(**options).take_part(client.cloud.open_round(**of_trees, **terms))

    plain = take_part({})
    assert (plain.state, "not masked" in plain.notes[0]) == ("counted", True)
    assert "--max-epsilon cannot cover" in take_part(OWN, max_epsilon=8).reason
    client.put(a=(X[:2], Y[:2]), b=(X[2:4], Y[2:4]))
    assert "the minimum without masks is 5" in take_part({}).reason
    assert take_part(MASKED | {"ticket": "x" * 43}).state == "counted"


def test_a_loaded_network_is_not_trained_under_the_rules_for_sums(client):
    trainer = client.start()
    assert trainer.take_part(client.cloud.open_round()).state == "counted"
    assert "differ in their learner" in trainer.take_part(client.cloud.open_round(2, learner=TREES.learner)).reason


def test_an_owner_grows_trees_alone_until_its_time_is_over():
    program = StandaloneProgram(TREES)
    x, _ = examples_of("a", 200)
    ticks = iter(range(1, 99))
    y = np.int32(x[:, 1] > 0)
    model, done = train_alone(
        program, FIRST, x, {"label": y}, SPEC.client, 9, seed=1, client="a", until=6, clock=lambda: next(ticks)
    )
    assert (done, model.keys()) == (6, FIRST.keys())
    assert (program.infer(model, x).argmax(1) == y).mean() > 0.95


def test_training_alone_has_a_cache_that_no_later_training_sees(monkeypatch):
    program = StandaloneProgram(TREES)
    x, _ = examples_of("a", 1000)
    had_cache = []
    compute = type(program.learner).compute_sums

    def watch(learner, model, batch, step):
        had_cache.append(bool(batch.cache))
        return compute(learner, model, batch, step)

    monkeypatch.setattr(type(program.learner), "compute_sums", watch)
    for rows in (x, -x):
        train_alone(program, FIRST, rows, {"label": np.int32(x[:, 1] > 0)}, SPEC.client, 2, seed=1, client="a")
    assert had_cache == [False, True] * 2


def test_a_device_sends_the_sums_of_a_linear_layer(client):
    spec = linear.make_spec(3, 2)
    client.program = linear.Program(spec)
    ticket = client.cloud.open_round(
        spec=client.cloud.file(spec.model_dump_json().encode()), learner=spec.learner, **MASKED
    )
    assert client.start().take_part(ticket).state == "counted"
