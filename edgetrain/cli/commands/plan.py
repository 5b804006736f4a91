"""`edgetrain plan`: estimate the time, data transfer and cost of a federated run."""

from typing import TYPE_CHECKING, Any

from edgetrain.cli import console
from edgetrain.cli.display.scores import words_of
from edgetrain.cli.layout import Layout
from edgetrain.cli.option_tables import InputFile, TaskName, read_input, with_run_options
from edgetrain.cli.options import CloudName
from edgetrain.server.validation.run_options import RUN_TOPICS, USUAL_RUN_OPTIONS

if TYPE_CHECKING:
    from edgetrain.contracts.estimates import PlanDocument
    from edgetrain.sdk.deployment import Deployment


@Layout(usual=("task", *USUAL_RUN_OPTIONS, "devices", "sites", "input_file"), topics=RUN_TOPICS)
@with_run_options()
def plan(
    *,
    task: TaskName = None,
    run_options: dict[str, Any],
    input_file: InputFile = None,
    deployment: "Deployment",
    cloud: CloudName,
    as_json: bool,
) -> None:
    """Estimate the time, the data transfer and the AWS cost of a run without starting it."""
    found = deployment.plan(task, read_input(input_file), **run_options)
    if as_json:
        console.emit(found)
    else:
        show(found, is_on_aws=cloud is CloudName.AWS)


def show(found: "PlanDocument", *, is_on_aws: bool) -> None:
    """Print a plan and its assumptions."""
    from edgetrain.federated.privacy.conditions import describe_example_epsilon
    from edgetrain.server.reports import numbers
    from edgetrain.server.reports.work import describe_trainer_settings

    rounds = numbers.counted(found.rounds, "round")
    clients = numbers.counted(found.clients_per_round, "client")
    console.result(f"{found.task}: {rounds} of {clients}")
    console.table(
        ("", "whole run", "per round"),
        [
            ("time", numbers.duration(found.seconds), numbers.duration(found.seconds_per_round)),
            ("sent by clients", numbers.size(found.update_bytes), numbers.size(found.update_bytes / found.rounds)),
            ("stored in S3", numbers.size(found.kept_bytes), numbers.size(found.kept_bytes / found.rounds)),
            ("cost on AWS", numbers.dollars(found.dollars), numbers.dollars(found.dollars / found.rounds)),
        ],
    )
    has_learner = "learner" in (found.trainer_settings or {})
    if (settings := describe_trainer_settings(found.trainer_settings)) is not None:
        console.result(f"Settings: {settings}." if has_learner else f"The trainer's settings: {settings}.")
    if found.privacy is not None:
        console.result(f"Privacy: {words_of(found.privacy)}.")
    if (examples := found.example_privacy) is not None:
        why = "" if examples.unprotected is None else f" ({examples.unprotected})"
        console.result(
            f"Privacy: {describe_example_epsilon(examples.epsilon, examples.delta)}{why}, "
            f"with noise of {examples.noise_multiplier:.3g} times the "
            f"clip norm in {numbers.counted(examples.steps, 'step')} a round at sampling rate "
            f"{examples.sampling_rate:g}."
        )
    for sentence in (*found.carried, *(() if found.site_needs is None else found.site_needs.sentences())):
        console.result(sentence)
    if has_learner:
        console.note(f"An update contains {found.sent:,} sums over the client's examples.")
    elif found.frozen:
        console.note(
            f"An update contains the {found.sent:,} trainable parameters. "
            f"The {found.frozen:,} frozen ones are part of the program, which each function downloads once."
        )
    console.note(f"The cost uses AWS list prices of {found.prices_of}; the embedded cloud is free.")
    for warning in found.warnings:
        console.note(warning)
    if found.is_measured:
        console.note("This task has no finished rounds here, so the training time was measured on this machine.")
    if not found.recorded_runs:
        where = "this account" if is_on_aws else "this cloud"
        console.note(
            f"There are no finished rounds in {where}, so the time is a rough estimate: run one round to improve it."
        )
