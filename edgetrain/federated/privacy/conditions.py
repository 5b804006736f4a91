"""Say in words what a version's epsilon covers.

An epsilon is true only if nothing else about the clients' data gets out. So each private version and run comes with
*conditions*, one each for the task's values, the metrics, the base version and the published counts. A condition holds,
is broken, or is unknown, and has a sentence for the user.

The commands, the API and the reports show these sentences with an epsilon. There are two kinds of epsilon:

- An epsilon *per client* (a run's `privacy`) protects all of one client's data. The run's `origins` say whether the
  task's values and the metrics are `public` or have `noise`.
- An epsilon *per example* (`example_privacy`) comes from DP-SGD at each client. Its *uses* are the charges to the
  privacy budget that the model depends on.

The *task's values* are its classes, its columns with their means and deviations, and its first weights. A version's
*lineage* is the part of its manifest that records how it was made. `index` describes an imported data set. A condition
`is_surprising` if it holds, but not in the way that a user would expect.
"""

from collections.abc import Iterable
from typing import Final

from edgetrain.contracts import (
    DataIndex,
    ExampleUses,
    Manifest,
    ModelPrivacy,
    PrivacyCondition,
    PrivacyLoss,
    RunOrigins,
    RunRecord,
)
from edgetrain.federated.privacy.origins import (
    MAY_DEFINE_A_TASK,
    drop_unmeasured_metrics,
    has_clients_classes,
    has_public_test,
)
from edgetrain.migrations.records.epsilons import DataFacts, derive_conditions

#: For an epsilon per client: the sentence for each origin of the metrics. None means that they are left out.
METRICS: Final = {
    "public": "The metrics are from a test set that belongs to no client.",
    "noise": (
        "The results are from the clients' own test sets after the last round, with noise that epsilon includes."
    ),
    None: (
        "There are no metrics, because the test set belongs to the clients. "
        "Import a public one (--public-test; for a trainer with `read`, simulate with --test DIR); "
        "a metric with noise needs more imported clients or a larger epsilon, and for some errors --max-error."
    ),
}
#: The same for the origin of the task's values.
TASK: Final = {
    "public": "The task's classes, columns and first weights are public, according to its author.",
    "noise": "The task's means and deviations have noise that epsilon includes; its classes and columns are public.",
}
#: The next four sentences are for an epsilon per example.
EXAMPLE_TASK: Final = (
    "The task's classes, columns and first weights are public according to its author, or their noise is charged."
)
EXAMPLE_METRICS: Final = "Test examples are not protected, even the clients' own, because metrics have no noise."
NOISY_METRICS: Final = (
    "Sites that share noisy_metrics protect their test examples with noise, which their budgets pay for. "
    "Other test examples are not protected."
)
EXAMPLE_COUNTS: Final = "Which clients take part, and how many examples each has, is not protected."
#: The phrase and the additional condition for a task whose own training code (its trainer) does the DP-SGD.
AS_DECLARED: Final = "as declared by the trainer's code"
DECLARED: Final = PrivacyCondition(
    name="noise",
    state="unknown",
    why=(
        "The trainer's own code clips and adds the noise. "
        "Edgetrain checks what it declares, but cannot see whether that is true."
    ),
)


def describe_example_epsilon(epsilon: float | None, delta: float, *, is_declared: bool = False) -> str:
    """Describe an epsilon per example. `is_declared` means that a trainer's own code claims it."""
    if epsilon is None:
        return "no epsilon per example"
    guarantee = f"epsilon {epsilon:.3g} per example at delta {delta:g}"
    if is_declared:
        guarantee += f", {AS_DECLARED}"
    return guarantee


def describe_privacy_loss(loss: PrivacyLoss) -> str:
    """Describe an epsilon per client, and the one that holds against an observer who knows each round's clients."""
    return (
        f"epsilon {loss.epsilon:.3g} at delta {loss.delta:g} ({loss.cohort_epsilon:.3g} for those who know "
        "who was drawn)"
    )


def _assess_base(unprotected: str | None) -> PrivacyCondition:
    """Return the condition that epsilon includes the version that the run started from, and its ancestors.

    It is broken if `unprotected` gives a reason why the model has no epsilon, and holds otherwise.
    """
    if unprotected:
        return PrivacyCondition(name="base", state="broken", why=f"The model has no epsilon: {unprotected}.")
    return PrivacyCondition(
        name="base", state="holds", why="Epsilon includes all versions that the model descends from."
    )


def _list_example_conditions(uses: ExampleUses, *, has_noise: bool, is_declared: bool) -> tuple[PrivacyCondition, ...]:
    """Return the conditions of an epsilon per example.

    `has_noise`: sites share noisy metrics. `is_declared`: a trainer does the DP-SGD.
    """
    return (
        PrivacyCondition(name="task", state="holds", why=EXAMPLE_TASK),
        PrivacyCondition(
            name="metrics", state="holds", why=NOISY_METRICS if has_noise else EXAMPLE_METRICS, is_surprising=True
        ),
        _assess_base(uses.unprotected),
        PrivacyCondition(name="counts", state="holds", why=EXAMPLE_COUNTS, is_surprising=True),
        *([DECLARED] if is_declared else []),
    )


def _list_client_conditions(origins: RunOrigins) -> tuple[PrivacyCondition, ...]:
    """Return the conditions of an epsilon per client."""
    return (
        PrivacyCondition(name="task", state="holds", why=TASK[origins.task], is_surprising=origins.task != "public"),
        PrivacyCondition(
            name="metrics", state="holds", why=METRICS[origins.metrics], is_surprising=origins.metrics != "public"
        ),
        _assess_base(origins.unprotected),
        PrivacyCondition(
            name="counts",
            state="holds",
            why="Versions and the API have no counts of examples or drawn clients, and no id of the data.",
        ),
    )


def _derive_conditions(index: DataIndex | None, base_version: int | None) -> tuple[PrivacyCondition, ...]:
    """Return the conditions of an epsilon whose origins are not recorded, as far as its data show them."""
    facts = None
    if index is not None:
        may_define_task = index.source.get("kind") in MAY_DEFINE_A_TASK
        facts = DataFacts(has_clients_classes(index), may_define_task, has_public_test(index))
    derived = derive_conditions(facts, base_version, public_task=TASK["public"], public_test=METRICS["public"])
    return tuple(map(PrivacyCondition.model_validate, derived))


def list_version_conditions(manifest: Manifest, index: DataIndex | None = None) -> tuple[PrivacyCondition, ...]:
    """Return the conditions of a version's epsilon; none if its run was not private."""
    lineage = manifest.lineage
    if lineage.example_uses is not None:
        has_noise = lineage.metrics_deviation is not None
        return _list_example_conditions(lineage.example_uses, has_noise=has_noise, is_declared=manifest.has_trainer)
    if lineage.privacy is not None:
        return _list_client_conditions(lineage.privacy.origins)
    return () if lineage.epsilon is None else _derive_conditions(index, lineage.base_version)


def list_run_conditions(
    run: RunRecord, model: ModelPrivacy | None, index: DataIndex | None
) -> tuple[PrivacyCondition, ...]:
    """Return the conditions of a private run's epsilon.

    `model` is the privacy record of any of its rounds' models, and `index` describes its data. Each is None if unknown.
    """
    if run.example_uses is not None:
        # `noisy` lists the sites that add noise to their metrics.
        has_noise = bool(run.site_needs and run.site_needs.noisy)
        return _list_example_conditions(run.example_uses, has_noise=has_noise, is_declared=run.trainer is not None)
    if run.origins is None:
        return _derive_conditions(index, run.input.base_version)
    # A run may have planned a metric with noise, and then had too few clients for it. Its charge to the privacy budget,
    # `share`, shows that.
    return _list_client_conditions(run.origins if model is None else drop_unmeasured_metrics(run.origins, model.share))


def list_caveats(conditions: Iterable[PrivacyCondition]) -> list[str]:
    """Return the sentences of the conditions that are broken, unknown or surprising."""
    return [condition.why for condition in conditions if condition.state != "holds" or condition.is_surprising]
