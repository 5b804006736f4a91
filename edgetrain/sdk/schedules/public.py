"""`Deployment.schedules`: retrain or measure a task unattended.

An *attempt* is one firing of a schedule. The methods import what they need when they are called, so that creating a
`Deployment` does not load those modules.
"""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any, Unpack

from edgetrain.arguments.calls import word_for_python
from edgetrain.cloud.session import Session, format_task_argument
from edgetrain.server.validation.run_options import RunOptions

if TYPE_CHECKING:
    from edgetrain.contracts.schedules import Attempt, ScheduleEntry, SchedulesDocument


@word_for_python()
class Schedules:
    """Schedules, which the cloud runs by itself (docs/runs.md#retrain-on-a-schedule).

    A task can have one schedule that retrains it, and one that only measures it.
    """

    def __init__(self, session: Session) -> None:
        """Create `Deployment.schedules`. Programs use that attribute, and do not call this.

        Args:
            session: The connection to the deployment.
        """
        self._session = session

    def set(
        self,
        task: str | Path,
        run_input: Mapping[str, Any] | None = None,
        *,
        every: str | timedelta,
        monthly_dollars: float,
        total_epsilon: float | None = None,
        at: str | None = None,
        stages: str | Sequence[int] | None = None,
        wait: str | timedelta | None = None,
        needs_counts: bool | None = None,
        central: bool = False,
        min_feedback: int | None = None,
        **options: Unpack[RunOptions],
    ) -> "ScheduleEntry":
        """Set or replace a schedule that trains from the live version, and promotes what is no worse.

        With `rounds=0` it only measures. A schedule that is replaced keeps an operator's pause.

        Args:
            task: The task's name. If it is its file, changes are built first.
            run_input: A whole input of a run or a central training, whose fields the options override.
            every: The time between attempts, such as `"7d"`.
            monthly_dollars: The most that its attempts may cost in a calendar month, at list prices.
            total_epsilon: The most that the epsilons of the task's attempts may ever add up to. Private runs need it.
            at: The time of day of the first attempt, in UTC, such as `"03:00"`. Default: after one interval,
                at the time of day of the schedule that is replaced.
            stages: Roll each version out in these stages, as `models.rollout` does,
                and promote it after the last. Default: no roll-out.
            wait: The shortest time of each stage. Default: a day.
            needs_counts: Whether stages compare the devices' answers. Default: as far as the devices share counts.
            central: Whether it trains centrally.
            min_feedback: With `central`: add accepted feedback, and train only if this many images are new.
            **options: The run's options, such as `rounds`, `devices` and `epsilon`.

        Raises:
            UsageError: A time or a budget is invalid.
            InvalidRunInput: The run or the training would be refused.
            NotDeployed: The deployment cannot run such a schedule.
        """
        from edgetrain.federated.fleet.stage_plans import parse_stage_plan
        from edgetrain.operating.schedules.setting import WantedSchedule, set_schedule

        wanted = WantedSchedule(
            # The task stays as it was typed, and is not resolved to its name, because a file has to be built first.
            task=format_task_argument(task),
            document=run_input or {},
            # An option that is None was not given, and must not override its field in `run_input`.
            options={
                name: value for name, value in {**options, "min_feedback": min_feedback}.items() if value is not None
            },
            every=every,
            at=at,
            monthly_dollars=monthly_dollars,
            total_epsilon=total_epsilon,
            rollout=parse_stage_plan(stages, wait, needs_counts=needs_counts),
            is_central=central,
        )
        return set_schedule(self._session, wanted, datetime.now(UTC))

    def list(self, task: str | Path | None = None) -> "SchedulesDocument":
        """Return the `schedules` of a task, or of all tasks, each with what it has spent, and its latest `attempts`.

        Args:
            task: The task's name or file. Default: all tasks.
        """
        from edgetrain.contracts.schedules import SchedulesDocument
        from edgetrain.operating.schedules.acting import connect_schedules

        name = None if task is None else self._session.resolve_task_name(task)
        return SchedulesDocument(schedules=tuple(connect_schedules(self._session).entries(datetime.now(UTC), name)))

    def run(self, task: str | Path, *, evaluation: bool = False) -> "Attempt":
        """Make an attempt now, or join the one in progress, and return it with its `outcome`. The regular times stay.

        This resumes a paused schedule. It does not wait for stages: the outcome is then `in_stages`.

        Args:
            task: The task's name or file.
            evaluation: Choose the schedule that only measures, if the task has both.

        Raises:
            UsageError: The task has no such schedule, or a new halt or rollback has just paused it.
        """
        from edgetrain.operating.schedules.acting import run_now

        return run_now(self._session, self._session.resolve_task_name(task), is_evaluation=evaluation)

    def pause(self, task: str | Path, *, evaluation: bool = False) -> "ScheduleEntry":
        """Let a schedule begin no further attempt.

        A run in progress finishes, but its version is not compared or promoted.

        Args:
            task: The task's name or file.
            evaluation: Choose the schedule that only measures, if the task has both.

        Raises:
            UsageError: The task has no such schedule.
        """
        from edgetrain.operating.schedules.acting import set_pause

        return set_pause(self._session, self._session.resolve_task_name(task), is_evaluation=evaluation, is_paused=True)

    def resume(self, task: str | Path, *, evaluation: bool = False) -> "ScheduleEntry":
        """End a schedule's pause. If it was due meanwhile, it makes one attempt within a minute.

        Args:
            task: The task's name or file.
            evaluation: Choose the schedule that only measures, if the task has both.

        Raises:
            UsageError: The task has no such schedule.
        """
        from edgetrain.operating.schedules.acting import set_pause

        return set_pause(
            self._session, self._session.resolve_task_name(task), is_evaluation=evaluation, is_paused=False
        )

    def remove(self, task: str | Path, *, evaluation: bool = False) -> None:
        """Remove a schedule, and stop its run. What it has spent still counts against a later one.

        Args:
            task: The task's name or file.
            evaluation: Choose the schedule that only measures, if the task has both.

        Raises:
            UsageError: The task has no such schedule.
        """
        from edgetrain.operating.schedules.acting import remove_schedule

        remove_schedule(self._session, self._session.resolve_task_name(task), is_evaluation=evaluation)
