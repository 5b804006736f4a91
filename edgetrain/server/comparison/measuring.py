"""Measure a new version and the live one on the same examples, by runs without rounds (evaluations).

The caller starts the runs, and asks again when one has ended.

The *live* version is the one that is served now. An *evaluation* is a run that trains nothing, and measures one version
at a *place*: in the cloud, at the sites or on the devices. Its result is a `ReportedRound`. Nothing is remembered here
between calls: the runs' ids follow from the two versions, so each call finds the results so far. A text in place of a
result always says why there is none.
"""

import hashlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from edgetrain import keys
from edgetrain.contracts import Manifest, ReportedRound, RunRecord, TaskSpec
from edgetrain.contracts.assessment import TestedBy
from edgetrain.contracts.evaluations import EVALUATION_ROUND
from edgetrain.inputs.declarations import is_forecast
from edgetrain.server.comparison.evidence import EvidenceStores
from edgetrain.server.state.run_history import find_row
from edgetrain.server.state.run_numbers import RUN_CHARACTERS
from edgetrain.server.validation.inputs import parse_input
from edgetrain.server.validation.places import explain_missing_place, make_evaluation_input
from edgetrain.storage.base import find_record, read_record

#: The share by which a forecast's test examples may grow between two measurements, because meters keep writing.
MAX_FORECAST_GROWTH: Final = 0.01
#: The properties of a run's input that decide what an evaluation measures, and where.
WHAT_IS_MEASURED: Final = (
    "task",
    "rounds",
    "base_version",
    "thresholds",
    "sites",
    "devices",
    "same_devices_as",
    "compared_with",
)


@dataclass(frozen=True)
class VersionPair:
    """The `new` version of a `run`, and the one that it would replace."""

    run: RunRecord
    new: Manifest
    live_version: int | None
    #: Where both are measured. None if that is possible nowhere.
    place: TestedBy | None
    #: The ids of their evaluations begin with it.
    prefix: str


class Evaluation(NamedTuple):
    """A run without rounds that a comparison needs."""

    run_id: str
    input: dict[str, Any]


class Results(NamedTuple):
    """What was measured on the same examples. Without a live version, the new one also stands in for `live`."""

    new: ReportedRound
    live: ReportedRound
    #: The run that has measured `live`.
    live_run_id: str


#: Returns an evaluation's result; or why it has failed; or None, if it has not ended.
FindResult = Callable[[Evaluation], ReportedRound | str | None]


def pair_versions(run: RunRecord, new: Manifest, live_version: int, place: TestedBy | None) -> VersionPair:
    """Return a run's version with another one. The same two versions always get the same ids for their evaluations."""
    # The run's id is cut to leave room for the hash and a suffix within the length of an id.
    digest = hashlib.sha256(f"{run.run_id} {new.version} {live_version}".encode()).hexdigest()
    return VersionPair(run, new, live_version, place, f"{run.run_id[:RUN_CHARACTERS]}-{digest[:8]}")


def find_finished_result(stores: EvidenceStores, evaluation: Evaluation) -> ReportedRound | str | None:
    """Return an evaluation's result if its run has succeeded, or a text if another run has its id.

    Anybody who may start runs could have taken the id, and would then decide which version goes live.
    """
    run = find_record(stores.runs, keys.run_record(evaluation.run_id), RunRecord)
    if run is None:
        return None
    wanted = parse_input(evaluation.input, stored=True)
    if any(getattr(run.input, name) != getattr(wanted, name) for name in WHAT_IS_MEASURED):
        return f"run {run.run_id} does not measure version {wanted.base_version} as the comparison needs it"
    row = find_row(stores.state_table, evaluation.run_id)
    if row is None or row.status != "SUCCEEDED":
        return None
    return read_result(stores, evaluation.run_id)


def measure_pair(stores: EvidenceStores, pair: VersionPair, find_result: FindResult) -> Results | Evaluation | str:
    """Return the results; or the evaluation to wait for; or why there are none.

    If a measurement has failed, or the two results are not of the same examples, both versions are measured once more,
    except with noise or masks.

    Args:
        stores: Where the versions and their runs are.
        pair: The versions, and the place in which they are measured.
        find_result: Looks up an evaluation. Schedules start their own, and for others a state machine or a caller does.
    """
    if pair.place is None:
        return explain_missing_place(pair.run.input)
    outcome = _measure_once(stores, pair, find_result, "")
    if not isinstance(outcome, str):
        return outcome
    # Two cases get no second try. Each noisy measurement takes from the sites' budgets. With secure aggregation, two
    # sums for one version could differ by one owner's result, and so reveal it.
    is_masked = pair.place != "cloud" and not _is_plain(pair.run)
    if is_masked or _is_noisy(pair):
        return outcome
    return _measure_once(stores, pair, find_result, "2")


def _measure_once(
    stores: EvidenceStores, pair: VersionPair, find_result: FindResult, suffix: str
) -> Results | Evaluation | str:
    """Measure the new version and then the live one, which has to ask the same devices. `suffix` ends the runs' ids."""

    def measure(run_id: str, version: int, **fields: str) -> ReportedRound | Evaluation | str:
        # `measure_pair` has ruled out a place of None, so "cloud" is only there for the type.
        given = make_evaluation_input(pair.run.input, pair.place or "cloud", version)
        # Both versions are measured as the run's own models were, whichever default each of them has.
        if pair.place != "cloud" and _is_plain(pair.run):
            given["secure_aggregation"] = False
        if pair.place == "cloud" and pair.live_version is not None:
            given["compared_with"] = pair.live_version if version == pair.new.version else pair.new.version
        evaluation = Evaluation(run_id, given | fields)
        result = find_result(evaluation)
        return evaluation if result is None else result

    new_id = f"{pair.prefix}-new{suffix}"
    live_id = f"{pair.prefix}-live{suffix}"
    # The sites have measured the new version at the end of its run. With noise, that result is reused to save budget.
    new = _read_last_report(stores, pair) if _is_noisy(pair) else measure(new_id, pair.new.version)
    if not isinstance(new, ReportedRound):
        return new
    if pair.live_version is None:
        return Results(new, new, new_id)
    same_devices = {"same_devices_as": new_id} if pair.place == "devices" else {}
    live = measure(live_id, pair.live_version, **same_devices)
    if not isinstance(live, ReportedRound):
        return live
    return _explain_other_examples(stores, pair, new, live) or Results(new, live, live_id)


def _is_plain(run: RunRecord) -> bool:
    """Return whether a run has declined masks, or has none and no learner that would make them its default."""
    chosen = run.input.secure_aggregation
    return run.learner is None if chosen is None else not chosen


def _is_noisy(pair: VersionPair) -> bool:
    """Return whether sites add noise to their results, which they pay for from their privacy budgets."""
    return pair.place == "sites" and pair.run.input.example_privacy is not None


def _read_last_report(stores: EvidenceStores, pair: VersionPair) -> ReportedRound | str:
    """Return the sites' measurement of the run's last model, or that there is none. Their budgets have paid for it."""
    run_id = pair.run.run_id
    key = keys.reported_round(run_id, stores.state_table.run(run_id).rounds_done)
    own = find_record(stores.runs, key, ReportedRound)
    if own is None or not own.metrics:
        return f"the sites have not measured version {pair.new.version}"
    return own


def _explain_other_examples(
    stores: EvidenceStores, pair: VersionPair, new: ReportedRound, live: ReportedRound
) -> str | None:
    """Return why the two results are not of the same examples, as far as their clients and counts show that."""
    if {*new.sites, *new.devices} != {*live.sites, *live.devices}:
        return f"different {pair.place} have measured the two versions"
    # The live version is measured second, so it may have met examples that were added in between. A little growth is
    # accepted only for a forecast, whose logs never stop growing.
    growth = live.examples - new.examples
    if 0 < growth <= MAX_FORECAST_GROWTH * new.examples and is_forecaster(stores, pair.new):
        return None
    if growth and new.deviation is None:  # noise changes the count
        return f"the two versions were measured on different examples, {new.examples:,} and {live.examples:,}"
    return None


def is_forecaster(stores: EvidenceStores, version: Manifest) -> bool:
    """Return whether a version predicts the next values of a log."""
    spec = find_record(stores.models, keys.model_file(version.task, version.version, keys.SPEC_FILE), TaskSpec)
    return spec is not None and is_forecast(spec)


def read_result(stores: EvidenceStores, run_id: str) -> ReportedRound:
    """Return what a run without rounds has measured."""
    return read_record(stores.runs, keys.reported_round(run_id, EVALUATION_ROUND), ReportedRound)
