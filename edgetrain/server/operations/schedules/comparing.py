"""Measure an attempt's version and the live one in runs without rounds, and decide whether it goes live."""

from collections.abc import Sequence
from dataclasses import replace
from math import hypot
from typing import Final

from edgetrain import keys
from edgetrain.common.text.figures import counted, format_decimal
from edgetrain.contracts import Manifest, ReportedRound, RunInput, TaskSpec
from edgetrain.contracts.evaluations import EVALUATION_ROUND
from edgetrain.contracts.metrics import BASELINES, main_metric
from edgetrain.contracts.schedules import Attempt, TaskSchedule
from edgetrain.inputs.declarations import is_forecast
from edgetrain.models.evaluation.comparison import Decision, decide_promotion
from edgetrain.models.evaluation.trust import Candidate, decide_release
from edgetrain.models.evaluation.verdicts import verdict_on
from edgetrain.models.evaluation.yardsticks import raise_yardstick
from edgetrain.models.inference.versions import explain_unusable
from edgetrain.server.operations.schedules.budgets import estimate_evaluation
from edgetrain.server.operations.schedules.evidence import (
    count_reported_finds,
    read_client_results,
    read_terms,
    read_yardstick,
)
from edgetrain.server.operations.schedules.places import WORDS, explain_missing_place, make_evaluation_input
from edgetrain.server.operations.schedules.services import Stores, drive_execution, explain_failure, read_manifest
from edgetrain.server.operations.schedules.training import advise_rollout, end_failed
from edgetrain.server.state.run_history import read_run_record
from edgetrain.server.state.version_interfaces import find_change
from edgetrain.server.validation.inputs import parse_input
from edgetrain.storage.base import find_record, read_record

MIN_COMPARED_EXAMPLES: Final = 20
#: A smaller difference, in standard deviations of its noise, decides nothing.
MIN_NOISY_DIFFERENCE: Final = 2
#: The share by which a forecast's test examples may grow between two measurements, because meters keep writing.
MAX_FORECAST_GROWTH: Final = 0.01


def follow_evaluation(stores: Stores, attempt: Attempt) -> Attempt:
    """Start the run of a schedule that only measures, and end the attempt with its result."""
    if (execution := drive_execution(stores.executions, attempt.id, attempt.input)) is None:
        return attempt
    if execution.status != "SUCCEEDED":
        return end_failed(attempt, execution)
    result = _read_result(stores, attempt.id)
    metric = main_metric(result.metrics)
    return attempt.end(
        "measured", f"{metric} is {format_decimal(result.metrics[metric])} on {result.examples:,} examples"
    )


def compare_with_live(stores: Stores, schedule: TaskSchedule, attempt: Attempt, new: Manifest) -> Attempt:
    """Take the next step of the comparison. If the two results are not of the same examples, both are measured once more."""
    run = read_run_record(stores.runs, attempt.id).input
    if attempt.place is None:
        return _conclude(stores, schedule, attempt, new, _decide_unmeasured(attempt, explain_missing_place(run)))
    is_noisy = attempt.place == "sites" and run.example_privacy is not None
    # Each noisy measurement takes from the sites' budgets. Two masked sums of one version could differ by one owner's result.
    is_masked = attempt.place != "cloud" and run.secure_aggregation
    for suffix in ("",) if is_noisy or is_masked else ("", "2"):
        results = _measure_both(stores, attempt, run, new.version, suffix, is_noisy=is_noisy)
        if isinstance(results, Attempt):
            return results
        if not isinstance(results, str):
            return _conclude(stores, schedule, attempt, new, _decide(stores, schedule, attempt, new, results), results)
    return _conclude(stores, schedule, attempt.replace(data_state=None), new, _decide_unmeasured(attempt, str(results)))


def _measure_both(
    stores: Stores, attempt: Attempt, run: RunInput, version: int, suffix: str, *, is_noisy: bool
) -> list[ReportedRound] | str | Attempt:
    """Return the results of the new version and of any live one; or why there are none; or the attempt, while it has to wait.

    An evaluation is charged in the attempt's row before it starts.
    """
    first, results = f"{attempt.id}-new{suffix}", list[ReportedRound]()
    versions = {first: version, f"{attempt.id}-live{suffix}": attempt.live_version}
    if is_noisy:  # the run has measured its last model
        key = keys.reported_round(attempt.id, stores.state_table.run(attempt.id).rounds_done)
        if (own := find_record(stores.runs, key, ReportedRound)) is None or not own.metrics:
            return f"the sites have not measured version {version}"
        results, versions[first] = [own], None
    for name, measured in versions.items():
        if measured is None:
            continue
        given = make_evaluation_input(run, attempt.place or "cloud", measured)
        if results and attempt.place == "devices":
            given["same_devices_as"] = first
        if name not in attempt.evaluations:
            dollars = attempt.dollars + estimate_evaluation(parse_input(given))
            return attempt.replace(evaluations=(*attempt.evaluations, name), dollars=dollars)
        if (execution := drive_execution(stores.executions, name, given)) is None:
            return attempt
        if execution.status != "SUCCEEDED":
            return explain_failure(execution)
        results.append(_read_result(stores, name))
    new, live = results[0], results[-1]
    if {*new.sites, *new.devices} != {*live.sites, *live.devices}:
        return f"different {attempt.place} have measured the two versions"
    growth = live.examples - new.examples
    if 0 < growth <= MAX_FORECAST_GROWTH * new.examples and _is_forecaster(stores, attempt.task, version):
        return results
    if growth and new.deviation is None:  # noise changes the count
        return f"the two versions were measured on different examples, {new.examples:,} and {live.examples:,}"
    return results


def _decide(
    stores: Stores, schedule: TaskSchedule, attempt: Attempt, manifest: Manifest, results: list[ReportedRound]
) -> Decision:
    """Decide by the results of the new version, and then of any live one."""
    new, old = results[0], results[-1]
    if not (shared := [name for name in new.metrics if name in old.metrics and name not in BASELINES]):
        return _leave_to_person("they have no metric in common")
    metric, live = main_metric(shared), None
    caveats = [f"Both were measured {WORDS[attempt.place or 'cloud']}, with {new.examples:,} examples"]
    if attempt.live_version is not None:
        live = read_manifest(stores.models, attempt.task, attempt.live_version)
        if (measured_as := read_run_record(stores.runs, attempt.evaluations[-1]).measured_as) is not None:
            caveats += measured_as.caveats
        caveats += [one for one in old.caveats if one not in caveats]
        value, other = new.metrics[metric], old.metrics[metric]
        scores = f"{metric} {format_decimal(value)} and {format_decimal(other)}"
        if new.examples < MIN_COMPARED_EXAMPLES:
            return _leave_to_person(f"{scores} rest on {new.examples} examples, fewer than {MIN_COMPARED_EXAMPLES}")
        if abs(value - other) < MIN_NOISY_DIFFERENCE * hypot(new.deviation or 0, old.deviation or 0):
            return _leave_to_person(f"the sites' noise hides the difference between {scores}")
    return decide_promotion(
        metric,
        new.metrics,
        live,
        old.metrics,
        0,
        caveats,
        change=find_change(stores.models.get, manifest, live),
        is_accepted=schedule.input.get("accept_interface_change"),
    )


def _leave_to_person(cause: str) -> Decision:
    return Decision(is_good_enough=False, why=f"it could not be judged, because {cause}", needs_person=True)


def _decide_unmeasured(attempt: Attempt, cause: str) -> Decision:
    """Leave a version to a person, unless it would replace none."""
    if attempt.live_version is not None:
        return _leave_to_person(cause)
    return Decision(is_good_enough=True, why=f"there was no live version. It was not measured, because {cause}")


def _conclude(
    stores: Stores,
    schedule: TaskSchedule,
    attempt: Attempt,
    new: Manifest,
    compared: Decision,
    results: Sequence[ReportedRound] = (),
) -> Attempt:
    """Gather the evidence for `decide_release`, and return the attempt as that decides."""
    run = read_run_record(stores.runs, attempt.id)
    terms = read_terms(stores, schedule, attempt)
    own = read_yardstick(stores, new, results[0] if results else None)
    accepted_classes = None
    if schedule.input.get("accept_interface_change"):
        key = keys.model_file(new.task, new.version, keys.SPEC_FILE)
        accepted_classes = read_record(stores.models, key, TaskSpec).labels
    candidate = Candidate(
        own,
        compared,
        verdict_on(new),
        accepted_classes=accepted_classes,
        is_forecast=_is_forecaster(stores, new.task, new.version),
    )
    if results:
        candidate = replace(
            candidate,
            finds=count_reported_finds(results[0]),
            live_finds=count_reported_finds(results[-1]),
            by_client=read_client_results(stores, run, attempt, results[-1]),
        )
    decision = decide_release(candidate, terms)
    attempt = attempt.explain(_describe_clients(run.input, own.training.clients))
    usual = terms.earlier or terms.live
    if schedule.has_devices and usual is not None and 0 < own.training.clients < usual.training.clients:
        attempt = attempt.replace(data_state=None)  # the absent devices' data are still new
    if not decision.is_good_enough and not decision.needs_person:
        return attempt.end("worse", decision.why)
    if (unusable := explain_unusable(new)) is not None:  # only a person's machine runs a trainer's export
        return attempt.end("needs_person", f"{decision.why}. But {unusable}")
    if decision.needs_person:
        return attempt.end(
            "needs_person", decision.explain(new.task, new.version) + advise_rollout(schedule, new.version)
        )
    phase = "rolling_out" if terms.has_stages else "promoting"
    return attempt.replace(phase=phase, yardstick=raise_yardstick(terms, own)).explain(decision.why)


def _describe_clients(run: RunInput, clients: int) -> str:
    """Return how many of the wanted devices or sites have trained in a usual round, if that is known."""
    if not run.devices or not clients:
        return ""
    noun = "client" if run.functions else "site" if run.sites else "device"
    wanted = run.functions + (len(run.sites) or run.device_goal or run.devices)
    return f"it was trained by {clients:,} of {counted(max(wanted, clients), noun)}"


def _is_forecaster(stores: Stores, task: str, version: int) -> bool:
    spec = find_record(stores.models, keys.model_file(task, version, keys.SPEC_FILE), TaskSpec)
    return spec is not None and is_forecast(spec)


def _read_result(stores: Stores, run_id: str) -> ReportedRound:
    return read_record(stores.runs, keys.reported_round(run_id, EVALUATION_ROUND), ReportedRound)
