"""The operator chooses neither a site's order nor a small batch, and DP-SGD sees one row of each person."""

from dataclasses import dataclass, field

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from edgetrain import keys
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.drawing import draw_training_sample
from edgetrain.clients.shared.handing_over import read_order
from edgetrain.contracts import ClientSettings, RoundTerms, TaskPolicy
from edgetrain.contracts.trainers import TrainerSpec
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.federated import weights
from edgetrain.models.runtime.steps import EvenBatches, batches, examples_trained, steps_of
from edgetrain.owners.site.log import read_log
from tests.helpers.fakes.programs import SPEC, ToyProgram
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.operator import Operator, PlayedSite, examples_of

DP_SGD = {"example_privacy": {"noise_multiplier": 2, "sampling_rate": 0.25}, "client": {"steps": 8}}


@dataclass
class BatchedProgram(ToyProgram):
    """Takes a step for each batch. `seen` has the examples, the settings and the batches of each training."""

    seen: list = field(default_factory=list)

    def train(self, base, x, y, settings, rng, **more):
        planned = [*batches(len(x), settings, rng)]
        one = settings.model_copy(update={"epochs": 1})
        self.seen.append((x, settings, planned))
        for rows in filter(len, planned):
            outcome = super().train(base, x[rows], {"label": y["label"][rows]}, one, rng, **more)
            base = outcome.weights
        return outcome


@pytest.fixture
def north(operator: Operator) -> PlayedSite:
    """Return a site with 120 training examples and the usual order."""
    site = operator.sites["north"]
    site.allow(order=None)
    site.program = BatchedProgram()
    return site


def trained(site: PlayedSite, **run):
    """Let the site train the first round, and return what its program has seen."""
    site.operator.begin(**run)
    site.operator.open()
    site.run()
    return site.program.seen[-1]


def visits(site: PlayedSite, rows_of_each: list[int]) -> None:
    """Give the site a table whose first input tells the person, and no test set."""
    persons = np.repeat(np.arange(len(rows_of_each)), rows_of_each)
    lines = (f"P{one},{one / 1000},{row / 1000},0.5,{row % 2}\n" for row, one in enumerate(persons))
    (site.folder / "patients.npz").unlink()
    (site.folder / "visits.csv").write_text("patient,a,b,c,label\n" + "".join(lines))
    site.allow(read={"person_column": "patient", "test_share": 0})


@pytest.mark.parametrize(("order", "is_shown"), [("seed", True), (None, False)])
def test_two_runs_that_differ_in_their_seed_show_no_row(north: PlayedSite, order, is_shown):
    north.allow(order=order)
    north.operator.begin(client={"batch_size": 119, "steps": 2})
    north.operator.open()
    asked, base = read_order(north.store, north.courier.ask(north.policy, RUN).attempt)
    examples = north.worker._divide(north.policy, asked, north.program, (north.folder, ""), []).examples

    def update(seed: int):
        model = asked.model.model_copy(update={"terms": asked.model.terms.model_copy(update={"seed": seed})})
        more = {"hides_failures": False, "deadline": np.inf, "clock": float, "note": print}
        done = north.worker._turns.take(asked, model, weights.decode(base), examples, north.policy.tasks["toy"], **more)
        return weights.decode(done.update)

    first = update(1)
    second = update(2)
    change = np.append(*(np.float64(first[name] - second[name])[..., 0] for name in ("kernel", "bias")))
    # Is the difference that of two single rows' gradients? Each is a multiple of its row with a 1 for the bias.
    rows = np.c_[examples.x, np.ones(120)]
    last = [rows[planned[-1]] for _, _, planned in north.program.seen]
    assert [len(batch) for batch in last] == ([1, 1] if is_shown else [60, 60])
    if is_shown:
        assert np.linalg.lstsq(np.concatenate(last).T, change)[1] < 0.01 * change @ change


def test_the_order_is_the_same_for_a_retry_and_new_for_any_other_training(north: PlayedSite):
    first = trained(north)[2]
    asked, _ = read_order(north.store, north.records("sent")[0].about.attempt)
    north.restart()

    def order(site: PlayedSite = north, digest: str = asked.model.weights_sha256, **terms) -> tuple[int, ...]:
        model = asked.model.model_copy(
            update={"terms": asked.model.terms.model_copy(update=terms), "weights_sha256": digest}
        )
        return tuple(site.worker._turns._order.draws(model).permutation(120))

    assert order() == tuple(np.concatenate(first)[:120])
    more_steps = asked.model.terms.settings.model_copy(update={"steps": 99})
    others = [order(run_id="other"), order(round=2), order(settings=more_steps), order(digest="0" * 64)]
    assert len({order(), *others, order(north.operator.sites["south"])}) == 6
    assert layout.ORDER_SECRET.startswith(keys.STATES_PREFIX)  # which the courier cannot read


def test_a_damaged_secret_is_named(north: PlayedSite):
    north.store.put(layout.ORDER_SECRET, b"")
    north.operator.begin()
    north.operator.open()
    north.run()
    assert "order.secret is damaged: delete it" in read_log(north.store, north.policy, 1).entries[0].notes[0]


def test_a_run_can_neither_keep_the_files_order_nor_go_below_the_tasks_batches(north: PlayedSite):
    _, _, planned = trained(north, client={"batch_size": 1, "shuffle": False, "epochs": 1})

    assert {len(rows) for rows in planned} == {SPEC.client.batch_size}
    assert sorted(order := np.concatenate(planned).tolist()) == [*range(120)] != order


@given(st.integers(1, 300), st.integers(1, 400), st.integers(1, 12), st.none() | st.integers(1, 70))
def test_even_batches_cover_each_pass_and_none_is_small(examples, size, least, steps):
    settings = EvenBatches.of(ClientSettings(batch_size=size, steps=steps, epochs=2), least)
    planned = [*batches(examples, settings, np.random.default_rng(0))]
    sizes = [*map(len, planned)]
    times = np.bincount(np.concatenate(planned), minlength=examples)

    assert min(examples, least) <= min(sizes) >= max(sizes) - 1
    assert times.max() - times.min() <= (steps is not None)
    assert (len(sizes), sum(sizes)) == (steps_of(examples, settings), examples_trained(examples, settings))


def test_a_sample_never_lacks_only_a_few_rows(north: PlayedSite):
    x, _, _ = trained(north, max_device_examples=119)

    assert len(x) == north.records("sent")[0].output.update.examples == 120 - SPEC.client.batch_size


def test_a_tasks_own_trainer_gets_its_rows_in_the_secret_order():
    x, y = examples_of("north", 50)
    spec = SPEC.model_copy(update={"trainer": TrainerSpec.model_construct()})
    terms = RoundTerms.model_construct(settings=SPEC.client, max_examples=50)
    examples = ClientExamples(x, {"label": y}, x[:0], {}, ())

    drawn = draw_training_sample(terms, examples, TaskPolicy(), spec, lambda: np.random.default_rng(1))

    rows = np.random.default_rng(1).permutation(50)
    assert (drawn.x.tolist(), drawn.y["label"].tolist()) == (x[rows].tolist(), y[rows].tolist())


def test_dp_sgd_trains_on_one_row_of_each_person_and_on_others_in_the_next_round(north: PlayedSite):
    visits(north, [200, *[5] * 79])
    first, _, _ = trained(north, sites=["north"], **DP_SGD)
    north.operator.finish()
    north.operator.open(2)
    north.run()
    second = north.program.seen[-1][0]

    assert np.rint(1000 * first[:, 0]).tolist() == np.rint(1000 * second[:, 0]).tolist() == [*range(80)]
    assert first.tolist() != second.tolist()
    assert [record.output.update.examples for record in north.records("sent")] == [80, 80]


def test_above_the_most_examples_dp_sgd_draws_each_row_less_often(north: PlayedSite):
    x, settings, _ = trained(north, max_device_examples=60, **DP_SGD)

    assert (len(x), settings.example_privacy.sampling_rate) == (120, 0.125)
    assert north.records("sent")[0].output.update.examples == 60


@pytest.mark.parametrize(
    ("rows", "run", "note"),
    [
        ([20] * 49, {}, "trains on 49 people"),
        ([20] * 49, DP_SGD, "trains on 45 people"),
        ([40, *[1] * 120], {"client": {"steps": 15}}, "trains on 21 people"),
        ([2] * 50, {}, None),
    ],
)
def test_min_examples_counts_people(north: PlayedSite, rows, run, note):
    visits(north, rows)
    north.operator.begin(**run)
    north.operator.open()
    north.run()

    assert north.operator.outcome("north").result.refusal == ("examples" if note else None)
    assert not note or note in " ".join(read_log(north.store, north.policy, 1).entries[0].notes)


def test_min_group_counts_the_people_of_the_test_set(north: PlayedSite):
    visits(north, [20] * 25)
    north.allow(read={"person_column": "patient"}, min_examples=10)
    trained(north, sites=["north"], rounds=1)
    north.operator.finish()
    north.operator.collect(1)

    assert north.operator.outcome("north").result.tally is None
    assert "people, and min_group is 10" in read_log(north.store, north.policy, 1).entries[0].notes[0]
