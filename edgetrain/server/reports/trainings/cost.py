"""Estimate the cost of a central training on AWS by list prices: its job and the stored version.

A *central training* trains on imported data in one SageMaker job. `TrainingFacts` has what its report shows. Its
`manifest` lists the files of the published version, and is None as long as there is no version.
"""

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
    # The arguments are the lines of the estimate, and the stored bytes, from which `Cost` computes a monthly price.
    return Cost(_job(facts), sum(entry.size for entry in files))


def _job(facts: TrainingFacts) -> tuple[CostLine, ...]:
    """Return the line for the job's instance hours, or no line if they cannot be priced."""
    job = facts.job
    if job is None or job.billed_seconds is None or job.instance_type not in prices.SAGEMAKER_HOUR:
        return ()
    hours = job.instances * job.billed_seconds / SECONDS_PER_HOUR
    return (
        # The fields are the title, the amount, its price, and the calculation of the amount for the reader.
        CostLine(
            f"SageMaker, training on {job.instance_type}",
            hours,
            prices.SAGEMAKER_HOUR[job.instance_type],
            f"{job.instances} x {job.billed_seconds:,} s that are billed / {SECONDS_PER_HOUR:,}",
        ),
    )
