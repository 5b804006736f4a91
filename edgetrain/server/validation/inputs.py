"""Parse the input of a run or of a central training, and make the checks that need nothing but the input.

These checks come before the task and its data are read, so they must not refuse what the task could still make valid:
it may supply devices, or the size of a round. The `_assume_` functions fill in the most favourable case, only for the
check. `check_run` in `run.py` checks again with the real values.

A round has `clients_per_round` clients. `devices` of them are devices or browsers, and `functions` are the others. The
input's `cohort` gives these two sizes, whereas `cohorts` lists each round's clients by name. `device_goal` is the
number of devices' updates with which a round closes early. The *quorum* is the fewest accepted updates that a round
needs. A field is in `model_fields_set` if the user has given it.
"""

import json
from typing import Any, Final, TypeVar

from pydantic import ValidationError

from edgetrain import limits
from edgetrain.common.text.validation_errors import expected_input, sentence_of, short
from edgetrain.contracts import MIN_MASKED, NEW_INPUT, Contract, RunInput
from edgetrain.errors import InvalidRunInput
from edgetrain.federated import hand_over
from edgetrain.federated.sums import number_format
from edgetrain.federated.tolerance import (
    DISTANCE_RULES,
    EXTRA_UPDATES,
    UPDATES_PER_BYZANTINE_CLIENT,
    convert_share_to_count,
)
from edgetrain.server.validation.combinations import check_combinations
from edgetrain.server.validation.evaluations import check_evaluation_input
from edgetrain.server.validation.features import Draft
from edgetrain.server.validation.thresholds import check_publish

Input = TypeVar("Input", bound=Contract)
#: Below this, a float represents every integer.
EXACT: Final = 2.0**53


def parse_input(given: Any, *, stored: bool = False) -> RunInput:
    """Parse and check the input of a run.

    With `stored`, the run may exist already, so only the format is checked, and no rule.

    Raises:
        InvalidRunInput: the message names the first invalid field.
    """
    run_input = parse_as(RunInput, given, stored=stored)
    if not stored:
        check_named_clients(_assume_devices(run_input))
    return run_input


def check_named_clients(given: RunInput) -> None:
    """Raise `InvalidRunInput` for settings that do not fit the kinds of clients that an input names.

    Unlike `parse_input`, this does not assume that the task will supply devices.
    """
    check_input(_assume_enough_clients(given))


def _assume_devices(given: RunInput) -> RunInput:
    """Return the input with the devices that its settings need, if its task may supply them.

    `check_run` knows whether it does.
    """
    has_device_rounds = given.privacy is not None and given.privacy.device_rounds is not None
    if given.names_clients or not (given.min_devices or given.device_goal or given.device_metrics or has_device_rounds):
        return given
    devices = given.clients_per_round
    if "clients_per_round" not in given.model_fields_set:
        # `fewest_seats` is the largest of `min_devices`, `device_goal` and `min_clients`.
        devices = max(devices, given.fewest_seats)
    # The size is capped, so that an error names the setting that is too large and not this assumed size.
    return given.with_devices(min(devices, limits.MAX_COHORT))


def _assume_enough_clients(given: RunInput) -> RunInput:
    """Return the input with room for its quorum, if the task chooses the size of a round.

    `check_run` knows that size.
    """
    if given.cohort is not None or given.cohorts is not None or "clients_per_round" in given.model_fields_set:
        return given
    if given.quorum > given.clients_per_round:
        return given.model_copy(update={"clients_per_round": given.quorum})
    return given


def check_input(run_input: RunInput) -> None:
    """Check that the fields of a new run's input fit each other.

    Raises:
        InvalidRunInput: the message names the first that does not.
    """
    if run_input.is_evaluation:
        check_evaluation_input(run_input)
    elif run_input.force:
        raise InvalidRunInput("force: expected none, except in a run without rounds, which measures a version")
    elif run_input.by is not None:
        raise InvalidRunInput("by: expected none, except in a run without rounds: use `edgetrain evaluate --by`")
    check_publish(run_input)
    # This setting asks the devices of an earlier evaluation to measure again. An *evaluation* is a run of 0 rounds.
    if run_input.compared_with and (run_input.devices or not run_input.is_evaluation):
        raise InvalidRunInput("compared_with: expected none, except in a run without rounds on the imported test set")
    if run_input.same_devices_as and (run_input.sites or not (run_input.is_evaluation and run_input.devices)):
        raise InvalidRunInput("same_devices_as: expected none, except in a run without rounds that measures on devices")
    # This refuses settings that exclude each other. A `Draft` has what is known of a run, here only its input.
    check_combinations(Draft(run_input))
    _check_sizes(run_input)
    check_rounds(run_input)
    _check_population(run_input)
    _check_robust_rule(run_input)
    try:
        # Only the check is needed: it fails if a round's exact sum would not fit into the integers.
        number_format.choose_number_format(run_input.clients_per_round, run_input.max_abs_delta, run_input.max_examples)
    except ValueError as error:
        raise InvalidRunInput(str(error)) from error


def check_rounds(run_input: RunInput) -> None:
    """Check the number of rounds against the explicit `cohorts`, and against the limit on an execution's history.

    Raises:
        InvalidRunInput: a round lacks a cohort of the right size, or the history of Step Functions would overflow.
    """
    cohorts = run_input.cohorts
    rounds = run_input.rounds
    if cohorts is not None and len(cohorts) < rounds:
        raise InvalidRunInput(f"cohorts: {len(cohorts)} are given: expected one for each of {rounds} rounds")
    for number, cohort in enumerate(cohorts or (), 1):
        if len(set(cohort)) != len(cohort) or len(cohort) != run_input.functions:
            wanted = "clients_per_round" if run_input.cohort is None else "cohort.lambda"
            raise InvalidRunInput(
                f"cohorts: that of round {number} has {len(set(cohort))} different clients: "
                f"expected {wanted} ({run_input.functions})"
            )
    try:
        hand_over.check_history_length(run_input)
    except ValueError as error:
        raise InvalidRunInput(str(error)) from error


def _check_sizes(given: RunInput) -> None:
    """Check that a round has as many clients of each kind as its goals and quorums need."""
    waited_for = given.device_goal or given.devices
    if given.min_devices is not None and given.min_devices > waited_for:
        raise InvalidRunInput(f"min_devices: expected at most the devices that a round waits for ({waited_for})")
    if len(set(given.sites)) < len(given.sites):
        raise InvalidRunInput("sites: expected each site only once")
    # `clients_per_round` defaults to this sum, so it can differ only if both it and `cohort` are given.
    if given.functions + given.devices != given.clients_per_round:
        raise InvalidRunInput("clients_per_round and cohort: expected one of them, and one client at least")
    if given.device_goal is not None and given.device_goal > given.devices:
        raise InvalidRunInput(f"device_goal: expected at most cohort.device ({given.devices})")
    if given.min_clients is not None and given.min_clients > given.clients_per_round:
        remedy = "; or give a larger --clients-per-round" if given.cohort is None else ""
        raise InvalidRunInput(f"min_clients: expected at most clients_per_round ({given.clients_per_round}){remedy}")
    if given.quorum > given.most_updates:
        raise InvalidRunInput(
            f"device_goal is {given.device_goal}: a round would close with {given.most_updates} updates, "
            "fewer than it needs: expected a larger goal, or a smaller min_clients"
        )
    if given.privacy is not None and given.privacy.device_rounds is not None and not given.devices:
        raise InvalidRunInput("privacy.device_rounds: expected none in a run without devices")
    # `fewest_masked` is the smallest number of clients whose sum the mask keeper would reveal.
    if given.secure_aggregation and given.fewest_masked < MIN_MASKED:
        raise InvalidRunInput(
            f"min_clients is {given.fewest_masked}: expected {MIN_MASKED} or more with secure_aggregation, "
            "because the sum of a single update is this update"
        )


def _check_population(given: RunInput) -> None:
    """Check that SCAFFOLD can compute which share of all clients a round has.

    Imported clients and sites can be counted, but the number of all devices is unknown unless `population` gives it.
    """
    population = given.strategy.population
    if population is not None and population < given.clients_per_round:
        raise InvalidRunInput(
            f"strategy.population: expected at least the clients of a round ({given.clients_per_round})"
        )
    if given.strategy.name == "scaffold" and given.devices and not given.sites and population is None:
        raise InvalidRunInput(
            "strategy.population: expected the number of all clients and devices, which scaffold needs (--population)"
        )


def _check_robust_rule(run_input: RunInput) -> None:
    """Check that a robust rule can hold a round's updates in memory, and has enough of them.

    Rules such as Krum need a number of updates that grows with the malicious clients (`liars`) that they withstand. A
    round may close with any number from its quorum up, so each of those is checked.
    """
    strategy = run_input.strategy
    most = run_input.clients_per_round
    # A rule that compares every pair of updates has a lower limit. "weigh" marks a user's own rule of that kind.
    bound = limits.MAX_COMPARED if strategy.name in DISTANCE_RULES or strategy.rule == "weigh" else limits.MAX_COMBINED
    if strategy.is_robust and most > bound:
        raise InvalidRunInput(
            f"clients_per_round is {most}: expected at most {bound:,} with {strategy.name}, "
            "which keeps all updates of a round in memory"
        )
    if strategy.name not in UPDATES_PER_BYZANTINE_CLIENT:
        return
    for updates in range(run_input.quorum, most + 1):
        # `strategy.liars` is a share of the updates, and `liars` their number.
        liars = convert_share_to_count(strategy.liars or 0.0, updates)
        needed = UPDATES_PER_BYZANTINE_CLIENT[strategy.name] * liars + EXTRA_UPDATES
        if updates < needed:
            purpose = f" to withstand {liars} malicious ones" if liars else ""
            smaller = f", or a strategy.liars below {strategy.liars}" if liars else ""
            raise InvalidRunInput(
                f"{strategy.name} needs {needed} updates{purpose}, but a round may have only {updates}: "
                f"expected more clients, or a larger min_clients{smaller}"
            )


def parse_as[Input: Contract](kind: type[Input], given: Any, *, stored: bool = False) -> Input:
    """Parse an execution's input as the contract `kind`. With `stored`, the rules for new inputs are not applied.

    Raises:
        InvalidRunInput: the message names the first invalid field.
    """
    if not isinstance(given, dict):
        raise InvalidRunInput(f"the input is {short(given)}, and not a JSON object: {expected_input(kind)}")
    try:
        # Strict, and as JSON: a number in quotes, or true for 1, is a mistake that its author should see.
        return kind.model_validate_json(
            json.dumps(_restore_integers(given)), strict=True, context=None if stored else NEW_INPUT
        )
    except ValidationError as error:
        raise InvalidRunInput(sentence_of(error, kind)) from error


def _restore_integers(value: Any) -> Any:
    """Turn whole floats into integers, at any depth. Many programs write 5 as 5.0, which strict parsing refuses."""
    if isinstance(value, dict):
        return {name: _restore_integers(inner) for name, inner in value.items()}
    if isinstance(value, list | tuple):
        return [_restore_integers(inner) for inner in value]
    return int(value) if isinstance(value, float) and value.is_integer() and abs(value) < EXACT else value
