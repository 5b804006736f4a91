"""Check that a run with `promote` can compare its result with the live version, and may publish the outcome.

The comparison itself happens after the last round (`server/comparison/`). Checking at the start saves training a model
that could then not be promoted. The *rival* is the live version, if devices or sites have to measure it.

To *promote* a version is to make it the live one, which is served. With the option `promote`, a run does that itself if
its result is no worse. `places.py` has the rules for where versions may be measured.
"""

from edgetrain.contracts import DataIndex, RunInput, SiteNeeds, TaskSpec
from edgetrain.contracts.records import ComparedAt
from edgetrain.errors import InvalidRunInput, PrivacyBudgetSpent
from edgetrain.federated.privacy.noisy_scores import NO_NOISY_SCORE, find_noisy_score
from edgetrain.federated.privacy.origins import PUBLIC_TEST
from edgetrain.server.validation.context import RunContext
from edgetrain.server.validation.places import (
    WORDS,
    can_cloud_measure,
    choose_place,
    explain_incomparable,
    explain_missing_place,
)


def find_rival(context: RunContext, wanted: RunInput, index: DataIndex, spec: TaskSpec) -> int | None:
    """Return the live version, if the run's devices or sites have to measure it for `promote`."""
    # `devices` counts sites too.
    if not wanted.promote or not wanted.devices or can_cloud_measure(wanted, index, spec):
        return None
    return context.live_version(wanted.task)


def check_promotion(
    context: RunContext, wanted: RunInput, index: DataIndex, spec: TaskSpec, needs: SiteNeeds | None, rival: int | None
) -> ComparedAt | None:
    """Return where the run's version will be compared; None if that is in the cloud, or if the run has no `promote`.

    Args:
        context: The facts about the deployment.
        wanted: The run's input.
        index: The task's data.
        spec: The description of the task's program.
        needs: What the run takes of its sites' privacy budgets, if anything.
        rival: The result of `find_rival`. Without a rival, "nowhere" is a valid answer.

    Raises:
        InvalidRunInput: the comparison is possible nowhere.
        PrivacyBudgetSpent: the sites' budgets have no room for it.
    """
    if not wanted.promote:
        if wanted.accept_interface_change is not None:
            raise InvalidRunInput("accept_interface_change: expected none without promote, because nothing goes live")
        return None
    later = f"leave it out, and run `edgetrain models promote {wanted.task}` afterwards"
    place = "cloud" if can_cloud_measure(wanted, index, spec) else choose_place(wanted, index, spec, context.site)
    live = None if context.is_simulated else context.live_manifest(wanted.task)
    if live and place and (why := explain_incomparable(live, wanted, place, index, context.site)):
        raise InvalidRunInput(f"promote: the result cannot be compared with the live one, because {why}: {later}")
    if place == "cloud":
        return None
    if not wanted.devices:
        raise InvalidRunInput(f"promote: {_explain_unusable_import(wanted.task, index, spec, later)}")
    if rival is not None:
        refusal = f"promote: the result cannot be compared with the live version {rival}, because"
        if place is None:
            raise InvalidRunInput(f"{refusal} {explain_missing_place(wanted)}: {later}")
        # With privacy for single examples, sites share only a noisy histogram, which has to give a score.
        if wanted.example_privacy is not None and find_noisy_score(spec) is None:
            raise InvalidRunInput(f"{refusal} {NO_NOISY_SCORE}: {later}")
        # These sites have room for the training, but not for measuring afterwards.
        short = [use.site for use in (needs or SiteNeeds()).budgets if use.lacks == "metrics"]
        if short:
            raise PrivacyBudgetSpent(
                f"{refusal} the budget of {', '.join(short)} has no room to measure both: expected a smaller "
                f"--example-epsilon; or {later}"
            )
    if place is None:
        # There is no live version to compare with, so the result can go live without a measurement.
        return "nowhere"
    # A run has either sites or devices, and the cloud was ruled out above.
    return "sites" if wanted.sites else "devices"


def describe_comparison(place: ComparedAt | None, rival: int | None) -> list[str]:
    """Return a sentence if devices or sites are still needed after the last round."""
    if place is None or rival is None:
        return []
    return [f"After the last round, the result is compared with version {rival} {WORDS[place]}, so keep them running."]


def _explain_unusable_import(task: str, index: DataIndex, spec: TaskSpec, remedy: str) -> str:
    """Return why the imported test set cannot decide a promotion, followed by the `remedy`.

    The cause cannot be a trainer, because `conflicts.py` refuses `promote` for a task with one.
    """
    if not index.test_examples or not spec.metrics:
        lacks = "no metric" if index.test_examples else "no test set here"
        return f"task {task!r} has {lacks} to compare the result with the live version: {remedy}"
    return (
        f"the test set of task {task!r} belongs to the clients, and epsilon would not cover a comparison on it: "
        f"expected {PUBLIC_TEST}; or {remedy}"
    )
