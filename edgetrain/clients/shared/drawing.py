"""Choose the examples that a site or a device trains on in a round, and their order (ADR 45).

An operator who knew the order, or could make two trainings differ by a few rows, could single out a row or a person
from the updates. So the draws come from a secret of the owner, unless the policy's `order` is `seed`, which is the
default on a device.

`rules` are the owner's policy for the task. Its `min_group` is the smallest number of examples about which anything may
be reported. A *trainer* is a task's own training code. If it has a `read` function, it loads the data itself, and `x`
is an `OwnData` that wraps the result.
"""

import hmac
import secrets
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, Final, NamedTuple

import numpy as np

from edgetrain.clients.shared import layout
from edgetrain.common.array_types import Array
from edgetrain.contracts import ClientSettings, ModelOrder, RoundTerms, TaskPolicy, TaskSpec
from edgetrain.datasets.client_parts import take_rows
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.errors import DataInvalid, WorkRefused
from edgetrain.models.runtime.own_data import Inputs, OwnData
from edgetrain.models.runtime.private_steps import secret_draws
from edgetrain.models.runtime.steps import DeclaredSize, EvenBatches, Rows
from edgetrain.models.runtime.updates import OwnChoices, sample_for
from edgetrain.storage.base import ObjectStore

SECRET_BYTES: Final = 32


class TrainingSample(NamedTuple):
    """The examples of a round: inputs `x`, and labels `y` by name.

    `persons` has the person of each row, if several rows may be of one person. `choices` are what the client decides in
    place of the round: its update's weight, its random numbers, and a function that changes the round's settings.
    """

    x: Inputs
    y: dict[str, Array]
    persons: Array | None
    choices: OwnChoices


class SecretOrder:
    """Random numbers that only an owner knows.
    Their secret is created on first use, where the courier cannot read it.
    """

    def __init__(self, store: ObjectStore) -> None:
        self._store = store
        self._secret = b""

    def draws(self, model: ModelOrder) -> np.random.Generator:
        """Return numbers that are the same only for the same training: its run, round, program, weights and settings.

        `model` is the order for the work, with the round's terms and the checksums of its files.

        Raises:
            DataInvalid: the secret is damaged.
        """
        if len(self._secret) != SECRET_BYTES:
            # This writes nothing if a secret exists, so every process reads the same one.
            self._store.put_once(layout.ORDER_SECRET, secrets.token_bytes(SECRET_BYTES))
            self._secret = self._store.get(layout.ORDER_SECRET)
        if len(self._secret) != SECRET_BYTES:
            raise DataInvalid(f"{layout.ORDER_SECRET} is damaged: delete it, and a new one is created")
        # The settings are included, because the same order with one more step would reveal that step. A retry gets the
        # same order, and so shows nothing new.
        terms = model.terms.model_dump_json(include={"run_id", "round", "seed", "settings", "max_examples"})
        work = "\n".join([terms, model.program.sha256, model.spec.sha256, model.weights_sha256])
        return np.random.default_rng(int.from_bytes(hmac.digest(self._secret, work.encode(), "sha256")))


def get_min_batch_size(rules: TaskPolicy, spec: TaskSpec) -> int:
    """Return the smallest batch allowed: `min_group`, or the approved task's own batch size if that is smaller."""
    # A learner, such as boosted trees, sends sums and has no batch size.
    return min(rules.min_group, spec.client.batch_size) if spec.learner is None else rules.min_group


def draw_row_per_person(persons: Array) -> Rows:
    """Return one secretly drawn row of each person. No person's draw depends on another person's rows."""
    # Unlike `SecretOrder.draws`, these numbers come from the operating system, and are new in every call.
    rows = secret_draws().permutation(len(persons))
    # `np.unique` gives the position of each person's first row in the shuffled order.
    return np.sort(rows[np.unique(persons[rows], return_index=True)[1]])


def draw_training_sample(
    terms: RoundTerms,
    examples: ClientExamples,
    rules: TaskPolicy,
    spec: TaskSpec,
    own_draws: Callable[[], np.random.Generator],
) -> TrainingSample:
    """Return what a round trains on. `own_draws` is called only if the order is secret."""
    if terms.settings.example_privacy is not None:
        return _draw_for_dp_sgd(terms, examples, rules.declared_examples)
    if spec.is_regression:  # its standard errors allow for sources
        examples = replace(examples, y=examples.y_with_sources)
    count = len(examples.x)
    # The owner accepts the run's seed, which gives a simulation's batches, but lets the operator single out rows.
    if rules.order == "seed":
        rows = sample_for(terms, count)  # None stands for all rows
        return _take_rows(examples, rows, OwnChoices(min(count, terms.max_examples)))
    draws = own_draws()
    least = get_min_batch_size(rules, spec)
    # A sample that lacks only a few rows would differ from all rows by just these. So if the round cannot take all
    # rows, at least `least` are left out, as long as one remains.
    size = count if count <= terms.max_examples else max(1, min(terms.max_examples, count - least))
    # A trainer may ignore the batches and take the rows as they come, so they are shuffled here. What a trainer's
    # `read` has returned is not shuffled.
    is_shuffled = spec.trainer is not None and not spec.reads_own_data
    rows = draws.permutation(count)[:size] if size < count or is_shuffled else None
    # The update is weighted by `size`. Each pass is divided evenly, because a dropped last batch would show in the
    # difference of two updates.
    return _take_rows(examples, rows, OwnChoices(size, draws, partial(EvenBatches.of, least=least)))


def check_sample(x: Inputs, count: int) -> None:
    """Raise `WorkRefused` if `x` has fewer than all `count` examples, but a trainer's data cannot be divided."""
    if isinstance(x, OwnData) and len(x) < count and not x.is_divisible:
        raise WorkRefused(
            f"the round accepts fewer than the {count:,} examples, and what the trainer's read returns is not indexed "
            "by number: ask the operator for a higher --max-device-examples",
            code="data",
        )


def _draw_for_dp_sgd(terms: RoundTerms, examples: ClientExamples, declared: int | None) -> TrainingSample:
    """Return one row of each person, so that the epsilon of an example is also that of a person.

    Above `max_examples`, the sampling rate is lowered. A sample of a fixed size would not do, because one more person
    would push another one out of it. With a `declared` number of examples, only the noisy sums depend on the true
    number.
    """
    rows = None if examples.persons is None else draw_row_per_person(examples.persons)
    count = declared or len(examples.x if rows is None else rows)
    counted = min(count, terms.max_examples)
    return _take_rows(
        examples, rows, OwnChoices(counted, changed=partial(_lower_sampling_rate, count=count, share=counted / count))
    )


def _lower_sampling_rate(settings: ClientSettings, count: int, share: float) -> ClientSettings:
    """Return the settings of DP-SGD for `count` examples, at this share of its sampling rate."""
    privacy = settings.example_privacy
    lower = privacy and privacy.model_copy(update={"sampling_rate": privacy.sampling_rate * share})
    changed: dict[str, Any] = {"example_privacy": lower, "examples": count}
    # With these settings, DP-SGD divides its sums by `count` times the rate, whatever the true number of rows is.
    return DeclaredSize.model_construct(**(dict(settings) | changed))


def _take_rows(examples: ClientExamples, rows: Rows | None, choices: OwnChoices) -> TrainingSample:
    """Return the sample with these rows, in their order. None stands for all rows."""
    # Nothing is copied, so the program recognises the arrays, and reuses the outputs of its frozen layers for them.
    if rows is None:
        return TrainingSample(examples.x, examples.y, examples.persons, choices)
    y = {name: values[rows] for name, values in examples.y.items()}
    return TrainingSample(examples.x[rows], y, take_rows(examples.persons, rows), choices)
