"""Give a run the masks and the noise that its sites have declared, and check that their budgets have room for it.

A site's owner sets a policy, and the site refuses any round that breaks it. When it joins, the site *declares* that
policy: whether it needs secure aggregation ("masks"), and its privacy budget for single examples. With those
declarations a run gets suitable settings by default, or is refused before a site has spent anything.

A run does not need every site. So a site's refusal matters only if too few would be left for the run's quorum.

`check_run` in `run.py` calls `needs_of`, and later the two `check_` functions. `wanted` is always the run's input.

*Noise* here means DP-SGD, which the input's `example_privacy` turns on. A site's *budget* is the largest epsilon per
example that its owner allows over all runs. The accountant takes `Steps`: pairs of the settings of a DP-SGD step and
the number of such steps. A site that shares its metrics only with noise pays for each measurement from that budget too.
"""

from collections.abc import Mapping, Sequence
from decimal import ROUND_FLOOR, Context
from typing import Final, Literal

from edgetrain.contracts import (
    DEFAULT_DELTA,
    MIN_MASKED,
    BudgetUse,
    ClientSettings,
    DeclaredBudget,
    DeclaredTask,
    ExamplePrivacy,
    ExamplePrivacySettings,
    KeeperTerms,
    RunDefaults,
    RunInput,
    SiteDeclaration,
    SiteNeeds,
    TaskSpec,
)
from edgetrain.contracts.privacy.examples import MAX_EXAMPLE_EPSILON, SAMPLING_RATE
from edgetrain.contracts.sites.answers import by_cause
from edgetrain.errors import InvalidRunInput, PrivacyBudgetSpent
from edgetrain.federated.privacy.example_settings import apply_example_privacy, count_private_steps
from edgetrain.federated.privacy.examples import compute_rdp_epsilon
from edgetrain.federated.privacy.site_budgets import (
    Steps,
    calibrate_default_noise,
    compute_site_epsilon,
    list_measurement_steps,
)
from edgetrain.server.validation.client_settings import merged_settings
from edgetrain.server.validation.combinations import check_combinations
from edgetrain.server.validation.features import Draft
from edgetrain.server.validation.inputs import check_input
from edgetrain.server.validation.learners import advise_network

#: A site's name -> its declaration. A site that has declared nothing is missing.
Declared = Mapping[str, SiteDeclaration]
#: Rounds a chosen epsilon down to three significant digits, so that people can read and repeat it.
SHOWN: Final = Context(prec=3, rounding=ROUND_FLOOR)
#: The advice at the end of an error about a spent budget.
RAISE: Final = (
    "an owner can raise max_example_epsilon, deploy or start the site again, and report that with `edgetrain site join`"
)


def needs_of(
    wanted: RunInput, spec: TaskSpec, declared: Declared, defaults: RunDefaults | None = None, *, measurements: int = 1
) -> SiteNeeds | None:
    """Return the settings that a run gets because of its sites, and what it takes of their budgets.

    Nothing is chosen for a run that reaches its quorum as it is.

    Args:
        wanted: The run's input.
        spec: The description of the task's program.
        declared: The declaration of each of the run's sites that has made one.
        defaults: The task's defaults for this run.
        measurements: The number of versions that the sites measure at its end, each of which costs budget.

    Returns:
        None if the run gets nothing and spends nothing.

    Raises:
        InvalidRunInput: the run cannot have what its sites require.
        PrivacyBudgetSpent: too few of its sites have room for it.
    """
    tasks = _find_tasks(wanted, declared)
    budgets = {site: budget for site in tasks if (budget := declared[site].budget) is not None}
    # A learner, such as boosted trees, sends sums that no budget covers. `has_site_budget` is the other kind of budget,
    # the policy's `max_epsilon`.
    if spec.learner is not None and not wanted.is_evaluation:
        private = [site for site in tasks if site in budgets or declared[site].has_site_budget]
        if private and not _has_quorum(wanted, private):
            raise InvalidRunInput(
                f"sites: {', '.join(private)} would refuse (noise: a privacy budget cannot cover the sums of the "
                f"learner {spec.learner.name}): leave out such sites, or {advise_network(spec)}"
            )
    # What each site's noisy metrics cost of its budget, as steps for the accountant. It is empty for a site that shares
    # none with noise.
    measuring = {site: [*list_measurement_steps(tasks[site].metrics_noise, spec)] * measurements for site in budgets}
    unmasked = [site for site in tasks if lacks_masks(wanted, declared[site])]
    # Masks and noise are added only if too many sites would refuse the run without them.
    needs = SiteNeeds()
    if not _has_quorum(wanted, _list_refusing(wanted, declared)):
        noiseless = list_sites_needing_noise(wanted, spec, declared)
        needs = SiteNeeds(
            masks_for=tuple(unmasked),
            example_privacy=_default_privacy(wanted, spec, budgets, measuring, defaults) if noiseless else None,
        )
        wanted = needs.filled_into(wanted)
        _check_chosen(wanted, spec, unmasked, noiseless)
    # The sites that will measure with noise, if the run asks its sites for metrics.
    noisy = tuple(site for site in budgets if measuring[site] and wanted.sites_report)
    needs = needs.model_copy(update={"budgets": _plan_budget_uses(wanted, spec, budgets, measuring), "noisy": noisy})
    return None if needs == SiteNeeds() else needs


def list_sites_needing_noise(wanted: RunInput, spec: TaskSpec, declared: Declared) -> list[str]:
    """Return the sites for whose budgets a run gets `example_privacy`.

    There are none if the run reaches its quorum as it is, or if its model is a learner's own, such as boosted trees.
    """
    if spec.is_standalone or _has_quorum(wanted, _list_refusing(wanted, declared)):
        return []
    return _list_noiseless(wanted, declared)


def _find_tasks(wanted: RunInput, declared: Declared) -> dict[str, DeclaredTask]:
    """Return what each site has declared for the run's task."""
    return {
        site: declaration.tasks[wanted.task]
        for site, declaration in declared.items()
        if wanted.task in declaration.tasks
    }


def _list_noiseless(wanted: RunInput, declared: Declared) -> list[str]:
    """Return the sites that have a budget per example, if the run trains without any differential privacy."""
    if wanted.example_privacy is not None or wanted.privacy is not None or wanted.is_evaluation:
        return []
    return [site for site in _find_tasks(wanted, declared) if declared[site].budget is not None]


def _list_refusing(wanted: RunInput, declared: Declared) -> set[str]:
    """Return the sites that would refuse the input for its lack of masks or noise."""
    unmasked = {site for site in _find_tasks(wanted, declared) if lacks_masks(wanted, declared[site])}
    return unmasked | {*_list_noiseless(wanted, declared)}


def lacks_masks(wanted: RunInput, site: SiteDeclaration) -> bool:
    """Return whether a site requires masks, and the input leaves `secure_aggregation` open.

    A site requires them if it needs the mask keeper for this task, or has pinned peers. An explicit
    `secure_aggregation`, even False, is the user's choice, and is not overridden.
    """
    needs_keeper = site.tasks.get(wanted.task, DeclaredTask()).needs_keeper
    return (needs_keeper or bool(site.peers)) and wanted.secure_aggregation is None


def check_min_sites(wanted: RunInput, declared: Declared, keeper: KeeperTerms) -> None:
    """Check that enough sites accept the smallest masked sum that the run may have.

    Raises:
        InvalidRunInput: so many sites require a larger one (`min_sites`) that the run cannot reach its quorum.
    """
    # The smallest sum that could be unmasked: the keeper reveals none below the run's minimum, or below its own.
    fewest = max(wanted.fewest_masked, keeper.fewest)
    required = {
        site: declaration.tasks.get(wanted.task, DeclaredTask()).min_sites or 0
        for site, declaration in declared.items()
    }
    refusing = [site for site, size in required.items() if size > fewest]
    if refusing and not wanted.is_evaluation and not _has_quorum(wanted, refusing):
        needed = max(required.values())
        remedy = f"--min-clients {needed}" if needed <= len(wanted.sites) else f"at least {needed} sites"
        raise InvalidRunInput(
            f"sites: {', '.join(refusing)} would refuse (cohort: a masked sum may have only {fewest} sites, "
            f"fewer than min_sites): expected {remedy}"
        )


def check_single_step(wanted: RunInput, spec: TaskSpec, client: ClientSettings, declared: Declared) -> tuple[str, ...]:
    """Check a run whose rounds have one step. Return a warning if some of its sites may refuse that.

    Raises:
        InvalidRunInput: too few of its sites allow it.
    """
    if wanted.is_evaluation or spec.learner or spec.trainer or not client.has_single_step:
        return ()
    tasks = _find_tasks(wanted, declared)
    required = {site: task.min_steps for site, task in tasks.items() if task.min_steps is not None}
    refusing = [site for site, steps in required.items() if steps > 1]
    # Whole epochs also satisfy `min_examples`, which two small batches may not.
    remedy = f"--epochs {max([2, *required.values()])}"
    if not _has_quorum(wanted, refusing):
        raise InvalidRunInput(
            f"sites: {', '.join(refusing)} would refuse (examples: a round has one step, fewer than min_steps): "
            f"expected {remedy}; or an owner can set min_steps = 1, deploy or start the site again, "
            "and report that with `edgetrain site join`"
        )
    # A site need not declare `min_steps`, so the warning is left out only if every site has declared 1.
    if all(required.get(site) == 1 for site in wanted.sites):
        return ()
    return (f"A round has one step, which a site refuses unless its policy has min_steps = 1. Otherwise add {remedy}.",)


def _has_quorum(wanted: RunInput, refusing: Sequence[str] | set[str]) -> bool:
    """Return whether enough sites are left for a round without those that are `refusing`."""
    return not refusing or len(wanted.sites) - len(refusing) >= wanted.quorum


def _default_privacy(
    wanted: RunInput,
    spec: TaskSpec,
    budgets: Mapping[str, DeclaredBudget],
    measuring: Mapping[str, Steps],
    defaults: RunDefaults | None,
) -> ExamplePrivacySettings:
    """Choose the `example_privacy` of a run whose input has none.

    All sites train with the same noise. So it is the noise that the site with the least budget left needs, among those
    that have any left. The input states it as an epsilon.
    """
    dp_sgd = None if defaults is None else defaults.dp_sgd
    if dp_sgd is not None:
        # A task's `dp_sgd` takes each step on all examples.
        rate = 1.0
    elif defaults is not None and defaults.sampling_rate:
        rate = defaults.sampling_rate
    else:
        rate = SAMPLING_RATE
    steps = wanted.rounds * count_private_steps(merged_settings(wanted, spec.client), rate)
    # The noise multiplier that each site needs, or None if its budget has no room at any noise. It is chosen so that
    # the budget still has room for as much training again.
    noises = {site: calibrate_default_noise(budget, measuring[site], rate, steps) for site, budget in budgets.items()}
    spent = [site for site, noise in noises.items() if noise is None]
    if len(spent) == len(budgets) or not _has_quorum(wanted, spent):
        causes = (
            (site, f"budget: {_describe_spent(budgets[site])}, which leaves no room for this run") for site in spent
        )
        raise PrivacyBudgetSpent(f"sites: {by_cause(causes)}: leave out such sites; or {RAISE}")
    # Epsilon depends on the noise multiplier and the rate, but not on the clip norm, so any norm will do.
    step = ExamplePrivacy(clip_norm=1, noise_multiplier=max(filter(None, noises.values())), sampling_rate=rate)
    delta = min(DEFAULT_DELTA, *(budget.delta for budget in budgets.values()))
    epsilon = min(compute_rdp_epsilon([(step, steps)], delta), MAX_EXAMPLE_EPSILON)
    # Three significant digits, rounded down, so that the run cannot need more than the budgets have.
    shown = float(SHOWN.create_decimal_from_float(epsilon))
    settings = ExamplePrivacySettings(epsilon=shown, delta=delta, sampling_rate=rate)
    return settings if dp_sgd is None else dp_sgd.fill_privacy(settings)


def _check_chosen(wanted: RunInput, spec: TaskSpec, unmasked: Sequence[str], noiseless: Sequence[str]) -> None:
    """Check the input again, now that masks or noise have been added for the sites in `unmasked` and `noiseless`.

    A refusal names the sites that required these settings, because the user has not typed them.
    """
    if unmasked and len(wanted.sites) < MIN_MASKED:
        raise InvalidRunInput(
            f"sites: {unmasked[0]} would refuse (masks: its updates leave only in a masked sum): "
            f"expected at least {MIN_MASKED} sites"
        )
    try:
        check_combinations(Draft(wanted, "deployment", spec))
        check_input(wanted)
    except InvalidRunInput as error:
        reasons: list[str] = []
        if unmasked:
            reasons.append(f"masks: secure_aggregation is required by {', '.join(unmasked)}")
        if noiseless:
            reasons.append(f"noise: example_privacy is required by {', '.join(noiseless)}")
        raise InvalidRunInput(f"{error} ({'; '.join(reasons)})") from error


def _plan_budget_uses(
    wanted: RunInput, spec: TaskSpec, budgets: Mapping[str, DeclaredBudget], measuring: Mapping[str, Steps]
) -> tuple[BudgetUse, ...]:
    """Return what the run takes of each site's budget.

    A run that may end early, at a target or at a limit of cost, needs room only for its first round.

    Raises:
        PrivacyBudgetSpent: too few sites have room for the quorum.
    """
    if wanted.example_privacy is None or not budgets:
        return ()
    client = apply_example_privacy(merged_settings(wanted, spec.client), wanted, spec)
    assert client.example_privacy is not None, "the run protects examples"  # noqa: S101
    step = client.example_privacy
    # `steps` are those of one round, and `least` those for which a budget must have room.
    steps = client.steps or 0
    least = steps * (wanted.rounds if wanted.target is None and wanted.budget_dollars is None else 1)
    needed = {site: compute_site_epsilon(budget, [(step, least)]) for site, budget in budgets.items()}
    short = [site for site, budget in budgets.items() if needed[site] > budget.epsilon]
    if not _has_quorum(wanted, short):
        causes = (
            (site, f"budget: {_describe_spent(budgets[site])}, and this run would raise that to {needed[site]:.4g}")
            for site in short
        )
        raise PrivacyBudgetSpent(
            f"sites: {by_cause(causes)}: expected a smaller --example-epsilon, or none, "
            f"so that one is chosen; or {RAISE}"
        )
    return tuple(
        _plan_budget_use(site, budget, [(step, steps * wanted.rounds)], measuring[site])
        for site, budget in budgets.items()
    )


def _plan_budget_use(site: str, budget: DeclaredBudget, training: Steps, measuring: Steps) -> BudgetUse:
    """Return a site's epsilon before and after the run, and the part of the run for which its budget is too small."""
    trained = compute_site_epsilon(budget, training)
    measured = compute_site_epsilon(budget, [*training, *measuring])
    lacks: Literal["all rounds", "metrics"] | None
    # The site trains only while its budget lasts, and measures only if there is room after the training.
    if trained > budget.epsilon:
        after = budget.epsilon
        lacks = "all rounds"
    elif measured <= budget.epsilon:
        after = measured
        lacks = None
    else:
        after = trained
        lacks = "metrics"
    return BudgetUse(site=site, budget=budget.epsilon, before=compute_site_epsilon(budget), after=after, lacks=lacks)


def _describe_spent(budget: DeclaredBudget) -> str:
    return f"epsilon {compute_site_epsilon(budget):.3g} of {budget.epsilon:g} is spent"
