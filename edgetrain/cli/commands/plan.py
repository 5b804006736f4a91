"""`edgetrain plan`: estimate the time, data transfer and cost of a federated run.

Decorators complete the command's signature. `with_run_options` replaces `run_options` by the options of a run, and
passes the given ones in that dict. `Layout` arranges the help, with the `usual` options first. `edgetrain.cli.groups`
fills `cloud` and `as_json` from `--cloud` and `--json`, and `deployment` with the Python API for that cloud.
"""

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
    estimate = deployment.plan(task, read_input(input_file), **run_options)
    if as_json:
        console.emit(estimate)
    else:
        show(estimate, is_on_aws=cloud is CloudName.AWS)


def show(estimate: "PlanDocument", *, is_on_aws: bool) -> None:
    """Print a plan and its assumptions. `is_on_aws` only changes the word for the deployment."""
    # Every start of the command line imports this module, so what only this command needs is imported here.
    from edgetrain.federated.privacy.conditions import describe_example_epsilon
    from edgetrain.server.reports import numbers
    from edgetrain.server.reports.work import describe_trainer_settings

    rounds = numbers.counted(estimate.rounds, "round")
    clients = numbers.counted(estimate.clients_per_round, "client")
    console.result(f"{estimate.task}: {rounds} of {clients}")
    console.table(
        ("", "whole run", "per round"),
        [
            ("time", numbers.duration(estimate.seconds), numbers.duration(estimate.seconds_per_round)),
            (
                "sent by clients",
                numbers.size(estimate.update_bytes),
                numbers.size(estimate.update_bytes / estimate.rounds),
            ),
            ("stored in S3", numbers.size(estimate.kept_bytes), numbers.size(estimate.kept_bytes / estimate.rounds)),
            ("cost on AWS", numbers.dollars(estimate.dollars), numbers.dollars(estimate.dollars / estimate.rounds)),
        ],
    )
    # A learner, such as boosted trees, reports its name and settings in the same field as a trainer does.
    has_learner = "learner" in (estimate.trainer_settings or {})
    if (settings := describe_trainer_settings(estimate.trainer_settings)) is not None:
        console.result(f"Settings: {settings}." if has_learner else f"The trainer's settings: {settings}.")
    # `privacy` protects whole clients. `example_privacy` protects single examples, by noise in each step of training.
    if estimate.privacy is not None:
        console.result(f"Privacy: {words_of(estimate.privacy)}.")
    if (examples := estimate.example_privacy) is not None:
        why = "" if examples.unprotected is None else f" ({examples.unprotected})"
        console.result(
            f"Privacy: {describe_example_epsilon(examples.epsilon, examples.delta)}{why}, "
            f"with noise of {examples.noise_multiplier:.3g} times the "
            f"clip norm in {numbers.counted(examples.steps, 'step')} a round at sampling rate "
            f"{examples.sampling_rate:g}."
        )
    # If the task has changed since the base version, these say what is carried over from it, and what starts fresh.
    for sentence in estimate.carried:
        console.result(sentence)
    # These are the requirements that sites have declared for a run.
    if estimate.site_needs is not None:
        for sentence in estimate.site_needs.sentences():
            console.result(sentence)
    # `sent` counts the numbers in one update, and `frozen` the parameters that are not trained.
    if has_learner:
        console.note(f"An update contains {estimate.sent:,} sums over the client's examples.")
    elif estimate.frozen:
        console.note(
            f"An update contains the {estimate.sent:,} trainable parameters. "
            f"The {estimate.frozen:,} frozen ones are part of the program, which each function downloads once."
        )
    console.note(f"The cost uses AWS list prices of {estimate.prices_of}; the embedded cloud is free.")
    for warning in estimate.warnings:
        console.note(warning)
    if estimate.is_measured:
        console.note("This task has no finished rounds here, so the training time was measured on this machine.")
    if not estimate.recorded_runs:
        where = "this account" if is_on_aws else "this cloud"
        console.note(
            f"There are no finished rounds in {where}, so the time is a rough estimate: run one round to improve it."
        )
