"""Estimate the cost of a central training on AWS by list prices: its job and the stored version."""

from typing import Final

from edgetrain.server.reports import prices
from edgetrain.server.reports.costs import Cost, CostLine
from edgetrain.server.reports.trainings.facts import TrainingFacts

SECONDS_PER_HOUR: Final = 3600


def cost_of_training(facts: TrainingFacts) -> Cost:
    """Estimate the cost of a training's job, and of storing its version.

    The job has no line until it has ended, or if the price of its instance type is unknown.
    """
    files = () if facts.manifest is None else facts.manifest.files
    return Cost(_job(facts), sum(entry.size for entry in files))


def _job(facts: TrainingFacts) -> tuple[CostLine, ...]:
    job = facts.job
    if job is None or job.billed_seconds is None or job.instance_type not in prices.SAGEMAKER_HOUR:
        return ()
    hours = job.instances * job.billed_seconds / SECONDS_PER_HOUR
    return (
        CostLine(
            f"SageMaker, training on {job.instance_type}",
            hours,
            prices.SAGEMAKER_HOUR[job.instance_type],
            f"{job.instances} x {job.billed_seconds:,} s that are billed / {SECONDS_PER_HOUR:,}",
        ),
    )
