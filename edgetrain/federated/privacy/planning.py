"""Calculate the privacy loss and the noise of a run before it starts.

A run protects either whole clients (`privacy`) or single examples (`example_privacy`, by DP-SGD). Its *charge* to a
budget is a `RunShare` in the first case, with its rounds, noise and sampling probability. `Uses` and `ExampleUses` are
collections of charges, whose epsilon is that of all together. A charge names its run, and "planned" stands for the id
that the run does not have yet.
"""

from edgetrain.contracts import ClientSettings, ExampleUses, PrivacySettings, RunInput, RunShare, Uses
from edgetrain.contracts.estimates import ExamplePrivacyPlan, PrivacyPlan
from edgetrain.errors import InvalidRunInput, UsageError
from edgetrain.federated.privacy.accounting import compute_privacy_loss, get_noise_multiplier, plan_share
from edgetrain.federated.privacy.example_origins import compute_example_epsilon, make_example_use


def check_delta(settings: PrivacySettings, clients: int) -> None:
    """Refuse a delta that is too large to protect anybody, for a private run on the data of this many clients.

    Raises:
        InvalidRunInput: it is too large.
    """
    # At such a delta, even publishing one random client's data would meet the guarantee.
    if settings.delta * clients >= 1:
        raise InvalidRunInput(
            f"privacy.delta is {settings.delta:g}: expected less than 1 / {clients}, 1 divided by the number of clients"
        )


def plan_privacy(wanted: RunInput, clients: int) -> PrivacyPlan:
    """Return the privacy loss and the noise of a run with this input and this number of clients, whatever its task.

    Raises:
        UsageError: the run is not private, needs more clients than the data have, or cannot reach its epsilon.
        InvalidRunInput: delta is too large for this number of clients.
    """
    settings = wanted.privacy
    if settings is None:
        raise UsageError("the run is not private: expected --epsilon or --noise-multiplier")
    # `functions` is the number of imported clients in a round, which Lambda functions train.
    if wanted.functions > clients:
        raise UsageError(f"clients_per_round is {wanted.functions}: expected at most {clients}, all clients")
    check_delta(settings, clients)
    try:
        share = plan_share("planned", wanted, clients)
    except ValueError as error:
        # No noise multiplier reaches the epsilon that the user has asked for.
        raise UsageError(f"{error}; expected a larger one, or fewer rounds") from error
    # The plan is for no particular task, so there are no earlier charges.
    return make_privacy_plan(wanted, share, clients, Uses())


def make_privacy_plan(wanted: RunInput, share: RunShare, clients: int, earlier: Uses, measured: int = 0) -> PrivacyPlan:
    """Return the privacy loss and the noise of a private run.

    Args:
        wanted: the run's input.
        share: what the run charges to the budget.
        clients: the number of clients in the data.
        earlier: the charges that the run inherits, which its loss includes.
        measured: the number of clients in the mean of a metric with noise. It must be positive if `share` has a
            `metric_noise`, which is the noise on the sum over these clients.
    """
    assert wanted.privacy is not None, "the run is private"  # noqa: S101
    return PrivacyPlan(
        clients=clients,
        clients_per_round=wanted.clients_per_round,
        rounds=wanted.rounds,
        noise_multiplier=get_noise_multiplier(wanted, share),
        **compute_privacy_loss(earlier.including(share), wanted.privacy.delta).model_dump(),
        metric_deviation=None if share.metric_noise is None else share.metric_noise / measured,
    )


def plan_example_privacy(client: ClientSettings, rounds: int, earlier: ExampleUses, delta: float) -> ExamplePrivacyPlan:
    """Return the privacy loss per example and the noise of this many rounds, on top of the `earlier` charges."""
    use = make_example_use("planned", client, rounds)
    return ExamplePrivacyPlan(
        # The charge counts the steps of all rounds, and the plan shows those of one.
        steps=use.steps // rounds,
        sampling_rate=use.privacy.sampling_rate,
        noise_multiplier=use.privacy.noise_multiplier,
        epsilon=compute_example_epsilon(earlier.including(use), delta),
        delta=delta,
        # If an earlier use of the examples leaves the model without an epsilon, this says why.
        unprotected=earlier.unprotected,
    )
