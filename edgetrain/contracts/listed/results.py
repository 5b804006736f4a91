"""The metric and the privacy loss that stand for a run, a version or a training."""

from collections.abc import Collection
from dataclasses import asdict
from typing import Literal

from pydantic import Field

from edgetrain.contracts.base import Contract
from edgetrain.contracts.metrics import main_metric, means_words, metric_of, noise_words


class ShownMetric(Contract):
    """The metric by which a task's rounds are compared."""

    name: str = Field(description="Name in `metrics` and `spread`.", examples=["accuracy"])
    title: str = Field(examples=["Accuracy"])
    is_share: bool = Field(description="True for values from 0 to 1, which are shown in per cent.")
    is_error: bool = Field(description="Lower is better.")


class RunResult(Contract):
    """The metric of a run's last finished round, or of the version that a run without rounds has measured."""

    shown: ShownMetric
    value: float


class Epsilon(Contract):
    """A model's privacy loss, for whole clients or for single examples.

    See docs/privacy.md for the former, and docs/privacy.md#privacy-for-single-examples for the latter.
    """

    unit: Literal["client", "example"]
    epsilon: float | None = Field(description="Null before the first round, or if the model has no epsilon.")
    delta: float
    is_declared: bool = Field(
        default=False,
        exclude_if=lambda is_declared: not is_declared,
        description="True if a trainer's own code adds the noise, which Edgetrain cannot see. Otherwise left out.",
    )


def shown_of(metrics: Collection[str], deviation: float | None = None, means: Collection[str] = ()) -> ShownMetric:
    """Choose the metric to show among these names, and describe it.

    Its title says if it has noise with the standard deviation `deviation`, and if it is one of the `means` over
    clients.
    """
    name = main_metric([*metrics])  # without their values, so that all rounds show the same one
    metric = metric_of(name)
    return ShownMetric(
        name=name,
        **asdict(metric) | {"title": metric.title + noise_words(name, deviation) + means_words([name], means)},
    )
