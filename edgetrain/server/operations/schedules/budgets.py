"""Price training jobs, and say when a schedule's budgets have no room for one.

A *schedule* retrains a task at set times, and each of these trainings is an *attempt*: a federated run, or a SageMaker
job. A schedule may have two budgets: dollars for each month, and a total epsilon of differential privacy. Its
`ScheduleEntry` has what is spent of them, in `month_dollars` and `epsilon`.
"""

from typing import Final

from edgetrain import limits
from edgetrain.contracts.schedules import ScheduleEntry
from edgetrain.errors import InvalidRunInput
from edgetrain.server.reports import prices
from edgetrain.server.reports.numbers import dollars

#: A tolerance for floating-point sums, so that three attempts of epsilon 0.1 fit into 0.3.
ROUNDING: Final = 1e-9
#: The budget must pay for at least this much of a training job: a minute of training, and the time to finish.
MIN_JOB_SECONDS: Final = 60 + limits.TRAINING_FINISH_SECONDS


def price_job(instance_type: str, seconds: float) -> float:
    """Return the dollars of a training job. Raises `InvalidRunInput` if the instance's price is not known."""
    if instance_type not in prices.SAGEMAKER_HOUR:
        raise InvalidRunInput(
            f"instance_type is {instance_type}, whose price is not known, so that no budget can be kept: "
            f"expected one of {', '.join(prices.SAGEMAKER_HOUR)} in the schedule's --input"
        )
    return prices.SAGEMAKER_HOUR[instance_type].of(seconds / 3600)


def compute_dollars_left(entry: ScheduleEntry) -> float:
    """Return the rest of this month's budget."""
    return entry.schedule.monthly_dollars - entry.month_dollars


def explain_spent_budget(entry: ScheduleEntry, needed_dollars: float, epsilon: float = 0) -> str | None:
    """Return why the budgets have no room for an attempt that needs this much, or None."""
    total = entry.schedule.total_epsilon
    monthly = entry.schedule.monthly_dollars
    if total is not None and entry.epsilon + epsilon > total + ROUNDING:
        return (
            f"epsilon {entry.epsilon:g} of {total:g} is spent, and an attempt takes {epsilon:g}: "
            "this budget never renews, so raise --total-epsilon, or remove the schedule"
        )
    if needed_dollars > compute_dollars_left(entry):
        return (
            f"{dollars(entry.month_dollars)} of this month's {dollars(monthly)} are spent, and an attempt needs at "
            f"least {dollars(needed_dollars)}: raise --monthly-dollars, or wait for the next month"
        )
    return None
