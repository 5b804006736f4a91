"""Account for all that the models of a run with `example_privacy` depend on, and compute their epsilon per example.

Such a run protects single examples by DP-SGD: in each step, a client samples examples, clips their gradients, and adds
noise. The *noise multiplier* is the noise's standard deviation divided by the most that one example can contribute.

A *use* of the examples is one charge to that epsilon: a run's steps of DP-SGD, or one noisy *release* (computation) of
the task's column statistics, their means and deviations. A model also inherits the uses of its *base* version, the one
that its run started from. It is *unprotected*, and has no epsilon, if it depends on the data in an unaccounted way.

The server stores `collect_earlier_uses` in a new run's record as `example_uses`. StartRun calls
`check_example_epsilon`, and PublishModel calls `add_example_lineage`. A version's *lineage* is the part of its
manifest that says how it was made, and is where later runs find its uses.

This module does not import NumPy.
"""

from edgetrain.contracts import (
    MAX_EXAMPLE_NOISE,
    MIN_EXAMPLE_NOISE,
    ClientSettings,
    DataIndex,
    ExamplePrivacy,
    ExampleUse,
    ExampleUses,
    Lineage,
    Manifest,
    ProgramPointer,
    RunRecord,
)
from edgetrain.errors import PrivacyBudgetSpent
from edgetrain.federated.privacy.examples import compute_tight_epsilon
from edgetrain.federated.privacy.origins import determine_task_origin


def collect_earlier_uses(index: DataIndex, program: ProgramPointer, base: Manifest | None) -> ExampleUses:
    """Return what counts towards a run's epsilon per example before it trains: column statistics and its base.

    The column statistics have noise that hides whether a client has data. One example can change a client's part in
    them from one extreme to the other, which is twice as far, so their noise multiplier is halved here. If that is too
    little noise, the result is marked as unprotected.

    Args:
        index: describes the run's imported data.
        program: the task's current build, which records where its statistics come from.
        base: the manifest of the version that the run starts from, if any.

    Raises:
        InvalidRunInput: the task has values that were taken from the clients' data without noise.
    """
    # `share` has the id and the noise of the release of the task's statistics, or is None if there was no such release.
    share = determine_task_origin(index, program).share
    earlier = _inherit_uses(base)
    # A release that the base has already counted is not charged again.
    if share is None or any(use.id == share.release for use in earlier.uses):
        return earlier
    noise = min(share.noise_multiplier / 2, MAX_EXAMPLE_NOISE)
    if noise < MIN_EXAMPLE_NOISE:
        return ExampleUses(unprotected="its task's means and deviations have too little noise (--statistics-epsilon)")
    # One release of the statistics is accounted like one step of DP-SGD that samples every example. The clip norm has
    # no effect on epsilon.
    once = ExamplePrivacy(clip_norm=1, noise_multiplier=noise, sampling_rate=1)
    return earlier.including(ExampleUse(id=share.release, privacy=once, steps=1))


def make_example_use(run_id: str, client: ClientSettings, rounds: int) -> ExampleUse:
    """Return a run's steps of DP-SGD in this many rounds.

    `client` has the run's settings for local training. Each round counts, whether or not the example's client has
    trained in it.
    """
    assert client.example_privacy is not None, "the run protects examples"  # noqa: S101
    assert client.steps is not None, "such settings have steps"  # noqa: S101
    return ExampleUse(id=run_id, privacy=client.example_privacy, steps=rounds * client.steps)


def compute_example_epsilon(uses: ExampleUses, delta: float) -> float | None:
    """Return the epsilon per example of all `uses`, or None if they are marked unprotected."""
    return None if uses.unprotected else compute_tight_epsilon(((use.privacy, use.steps) for use in uses.uses), delta)


def compute_run_example_epsilon(run: RunRecord, rounds: int) -> float | None:
    """Return the epsilon per example of a run's model after this many rounds, or None if it has none."""
    settings = run.input.example_privacy
    earlier = run.example_uses
    if settings is None or earlier is None:
        return None
    return compute_example_epsilon(earlier.including(make_example_use(run.run_id, run.client, rounds)), settings.delta)


def check_example_epsilon(run: RunRecord, rounds: int) -> None:
    """Refuse more rounds than the epsilon per example in a run's input allows.

    Raises:
        PrivacyBudgetSpent: they would exceed it.
    """
    settings = run.input.example_privacy
    # The noise was calibrated to the input's own rounds, so only rounds that are added later can exceed the epsilon.
    if settings is None or settings.epsilon is None or rounds <= run.input.rounds:
        return
    use = make_example_use(run.run_id, run.client, rounds)
    # The input's epsilon limits only this run's own steps, so earlier uses are left out.
    epsilon = compute_tight_epsilon([(use.privacy, use.steps)], settings.delta)
    if epsilon > settings.epsilon:
        raise PrivacyBudgetSpent(
            f"{rounds} rounds would bring run {run.run_id!r} to epsilon {epsilon:.3g} per example, "
            f"but its input allows {settings.epsilon:g}: start another run from its model (base_version), "
            "which spends more of the privacy budget"
        )


def add_example_lineage(lineage: Lineage, run: RunRecord, rounds: int) -> Lineage:
    """Return a copy of the lineage for the version that a run publishes after `rounds` rounds.

    With `example_privacy`, the copy gets the uses and, unless it is unprotected, their epsilon. It loses the data set's
    id, because that is a checksum of the clients' data.
    """
    settings = run.input.example_privacy
    earlier = run.example_uses
    if settings is None or earlier is None:
        return lineage
    uses = earlier.including(make_example_use(run.run_id, run.client, rounds))
    epsilon = compute_example_epsilon(uses, settings.delta)
    guarantee = {} if epsilon is None else {"example_epsilon": epsilon, "example_delta": settings.delta}
    return lineage.model_copy(update={"dataset_id": None, "example_uses": uses, **guarantee})


def _inherit_uses(base: Manifest | None) -> ExampleUses:
    """Return the privacy charges per example that a run inherits from `base`, the version that it starts from.

    There are none without a base or with a pretrained one.
    A base trained without `example_privacy` marks the result as unprotected.
    """
    if base is None or base.lineage.architecture == "pretrained":
        return ExampleUses()
    why = f"it descends from version {base.version}, which was trained without example_privacy"
    return base.lineage.example_uses or ExampleUses(unprotected=why)
