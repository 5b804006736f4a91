"""Read the options of a roll-out in stages, and describe its progress.

A roll-out in *stages* brings a version to a growing percentage of a task's devices. Each stage lasts at least the
plan's `wait_seconds`, and is then judged. That includes comparing the *counts*, the histograms of the answers that
devices may share. `needs_counts` demands that comparison, or turns it off.
"""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from typing import Final

from edgetrain import limits
from edgetrain.common.text.durations import format_duration, parse_duration
from edgetrain.common.text.figures import counted
from edgetrain.common.text.option_words import option
from edgetrain.common.text.values import whole_of
from edgetrain.contracts.devices import RolloutDocument, StagePlan
from edgetrain.errors import UsageError

COUNTS_OPTIONS: Final = {None: "", True: " --with-counts", False: " --without-counts"}


def parse_stage_plan(
    stages: str | Sequence[int] | None, wait: str | timedelta | None = None, *, needs_counts: bool | None = None
) -> StagePlan | None:
    """Return the plan for `--stages`, `--wait` and `--with-counts` or `--without-counts`, or None without any of them.

    Raises:
        UsageError: a value is invalid, or the stages are missing.
    """
    if stages is None:
        if wait is not None or needs_counts is not None:
            given = COUNTS_OPTIONS[needs_counts].strip() if wait is None else option("wait")
            raise UsageError(f"{given} is for a roll-out in stages: add {option('stages', '10,50,100')}")
        return None
    # The command gives text such as `10,50,100`, and Python may give a sequence or a single number. All are parsed as
    # text.
    text = " ".join(map(str, stages)) if isinstance(stages, Iterable) and not isinstance(stages, str) else str(stages)
    # Anything but a whole number becomes 0, and so is refused below.
    percents = [whole_of(part) or 0 for part in text.replace("%", " ").replace(",", " ").split()]
    valid = sorted({percent for percent in percents if 1 <= percent <= 100})
    # The lists are equal only if the percentages are in range, distinct and increasing.
    if percents != valid or not 1 <= len(percents) <= limits.MAX_STAGES:
        raise UsageError(
            f"{option('stages')} is {stages!r}: "
            f"expected up to {limits.MAX_STAGES} increasing percentages from 1 to 100, such as 10,50,100"
        )
    seconds = round(parse_duration("1d" if wait is None else wait, option("wait"), at_least=1))
    if seconds > limits.MAX_STAGE_SECONDS:
        raise UsageError(f"{option('wait')} is {wait!r}: expected at most {format_duration(limits.MAX_STAGE_SECONDS)}")
    return StagePlan(percents=tuple(percents), wait_seconds=seconds, needs_counts=needs_counts)


def format_stage_options(plan: StagePlan) -> str:
    """Return the command's options that give this plan."""
    options = f"--stages {','.join(map(str, plan.percents))} --wait {format_duration(plan.wait_seconds)}"
    return options + COUNTS_OPTIONS[plan.needs_counts]


def describe_evidence(plan: StagePlan, *, is_shared: bool) -> str:
    """Say what a plan's stages are judged by. `is_shared` is whether any of the task's devices has shared counts."""
    running = "A stage passes when its devices have installed the version and run it without failure"
    if plan.needs_counts:
        return f"{running}, and their answers are like those of the previous version."
    if not plan.compares_answers:
        return f"{running}. Their answers are not compared."
    if is_shared:
        return f"{running}. It halts if the counts that they share show other answers than the previous version's."
    return f"{running}. No device has shared counts, so their answers are not compared until one does."


def describe_progress(rollout: RolloutDocument) -> str | None:
    """Return why a roll-out has halted or waits, or how far its stages are. None if none of these applies."""
    stages = rollout.stages
    subject = f"The roll-out of version {rollout.version} of task {rollout.task}"
    place = "" if stages is None else f" at stage {stages.index + 1} of {len(stages.plan.percents)}"
    if rollout.state == "HALTED":
        options = f"--percent {rollout.percent}" if stages is None else format_stage_options(stages.plan)
        arguments = f"{rollout.version} {options}"
        reason = f": {rollout.halt_reason.removesuffix('.')}" if rollout.halt_reason else ""
        back = f" Its devices return to version {rollout.previous_version}." if rollout.previous_version else ""
        # `still_served` is a sentence with a remedy, if the API still serves the halted version.
        served = f" {rollout.still_served}" if rollout.still_served else ""
        return (
            f"{subject} has halted{place}{reason}.{back}{served} When the cause is gone, "
            f"run `edgetrain models rollout {rollout.task} {arguments}`."
        )
    # `chosen` is the number of the selected devices.
    share = f"{rollout.percent} %, {counted(rollout.chosen, 'device')}"
    waiting = "" if rollout.waiting is None else f" {rollout.waiting.sentence}"
    if stages is None:
        return f"{subject} is partial ({share}).{waiting}" if waiting else None
    if stages.is_complete:
        return f"{subject} has passed its last stage ({share}).{waiting}"
    # `waits_for` says what the stage still lacks before it can be judged.
    if stages.waits_for:
        return f"{subject} waits{place} ({share}): {stages.waits_for}."
    if rollout.waiting is not None and rollout.waiting.code != "time":
        return f"{subject} is{place} ({share}).{waiting}"
    end = datetime.fromisoformat(stages.began_at) + timedelta(seconds=stages.plan.wait_seconds)
    return f"{subject} is{place} ({share}), which is judged after {end:%Y-%m-%d %H:%M:%S} UTC."
