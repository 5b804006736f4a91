"""Check that a request to resume a run or a central training has the settings with which it was started."""

from collections.abc import Iterator
from typing import Any

from edgetrain.common.text.validation_errors import short
from edgetrain.contracts import Contract, RunInput, RunRecord
from edgetrain.errors import RunInputDiffers
from edgetrain.server.validation.inputs import Input, check_rounds, parse_input
from edgetrain.server.validation.learners import check_learner_rounds


def check_resumable(record: RunRecord, given: Any) -> RunInput:
    """Check that the input `given` can resume a stored run, and return it with that run's defaults filled in.

    The input must equal the stored one, except that it may ask for more rounds. Only that change is checked against the
    current limits, so a run can still be resumed if these have become stricter.

    Raises:
        InvalidRunInput: the input differs and would be invalid for a new run too, or it asks for too many rounds.
        RunInputDiffers: the input is valid, but differs from the stored one.
    """
    original = record.input
    # With `stored`, only the input's format is checked, and not the rules for a new run.
    wanted = parse_input(given, stored=True)
    if "max_concurrency" not in wanted.model_fields_set and original.max_concurrency < wanted.max_concurrency:
        # The account's quota may have lowered the default when the run started.
        wanted = parse_input({**given, "max_concurrency": original.max_concurrency}, stored=True)
    # Unset fields get the values that they had at the run's start, even if the task or its data have changed since.
    wanted = record.fill_defaults(wanted)
    inherited: dict[str, Any] = {}
    if wanted.accept_interface_change is None:  # keep the choice made when the run started
        inherited["accept_interface_change"] = original.accept_interface_change
    is_longer = wanted.rounds > original.rounds
    if is_longer and wanted.cohorts is None and not original.is_evaluation:
        # The comparison then ignores the larger number of rounds. A run with explicit `cohorts`, or without rounds,
        # cannot be extended.
        inherited["rounds"] = original.rounds
    try:
        check_same(
            f"run {record.run_id!r}", original, wanted.model_copy(update={**inherited, "run_id": original.run_id})
        )
    except RunInputDiffers:
        parse_input(given)  # if the input is also invalid, report that instead
        raise
    if is_longer:
        check_rounds(wanted)
        # A learner, such as boosted trees, may have a last round after which its result is final.
        check_learner_rounds(record.learner, wanted.rounds)
    return wanted


def check_same(what: str, original: Input, given: Input) -> None:
    """Check that two inputs are equal, including their defaults. `what` names the run or training in the error message.

    Raises:
        RunInputDiffers: the message names the first field that differs, with both values.
    """
    first = next(_find_differences(_dump_all_fields(original), _dump_all_fields(given)), None)
    if first is not None:
        field, was, now = first
        raise RunInputDiffers(f"{what} exists and has a different input: {field} was {short(was)}, now {short(now)}")


def _dump_all_fields(given: Contract) -> dict[str, Any]:
    """Return an input as JSON, including the fields that are omitted from storage while they have their defaults."""
    return {**{name: getattr(given, name) for name in type(given).model_fields}, **given.model_dump(mode="json")}


def _find_differences(
    original: dict[str, Any], given: dict[str, Any], prefix: str = ""
) -> Iterator[tuple[str, Any, Any]]:
    """Yield (dotted path, original value, given value) for each field in which two nested dicts differ."""
    for name in dict.fromkeys([*original, *given]):  # a field that is left out is null
        was = original.get(name)
        now = given.get(name)
        if isinstance(was, dict) and isinstance(now, dict) and was.keys() == now.keys():
            yield from _find_differences(was, now, f"{prefix}{name}.")
        elif was != now:
            yield f"{prefix}{name}", was, now
