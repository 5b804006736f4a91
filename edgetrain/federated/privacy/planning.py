"""Calculate the privacy loss and the noise of a run before it starts."""

from edgetrain.contracts import ClientSettings, ExampleUses, RunInput, RunOrigins, Uses
from edgetrain.contracts.estimates import ExamplePrivacyPlan, PrivacyPlan
from edgetrain.errors import UsageError
from edgetrain.federated.input_checks import check_delta
from edgetrain.federated.privacy.accounting import loss_of, noise_multiplier_of, planned_share
from edgetrain.federated.privacy.example_origins import epsilon_of_uses, use_of
from edgetrain.federated.privacy.origins import measured_clients


def plan_privacy(wanted: RunInput, clients: int, origins: RunOrigins | None = None) -> PrivacyPlan:
    """Return the privacy loss and the noise of a run with this input and this number of clients in the data.

    With the run's `origins`, it includes the task, the base versions and a metric with noise.

    Raises:
        UsageError: the run is not private, needs more clients than the data have, or cannot reach its epsilon.
        InvalidRunInput: delta is too large for this number of clients.
    """
    settings = wanted.privacy
    if settings is None:
        raise UsageError("the run is not private: expected --epsilon or --noise-multiplier")
    if wanted.functions > clients:
        raise UsageError(f"clients_per_round is {wanted.functions}: expected at most {clients}, all clients")
    check_delta(settings, clients)
    measured = measured_clients(origins, clients)
    try:
        share = planned_share("planned", wanted, clients, measured)
    except ValueError as error:
        raise UsageError(f"{error}; expected a larger one, or fewer rounds") from error
    return PrivacyPlan(
        clients=clients,
        clients_per_round=wanted.clients_per_round,
        rounds=wanted.rounds,
        noise_multiplier=noise_multiplier_of(wanted, share),
        **loss_of((Uses() if origins is None else origins.earlier).including(share), settings.delta).model_dump(),
        metric_deviation=None if share.metric_noise is None else share.metric_noise / measured,
    )


def plan_example_privacy(client: ClientSettings, rounds: int, earlier: ExampleUses, delta: float) -> ExamplePrivacyPlan:
    """Return the privacy loss per example and the noise of this many rounds with these settings, after the `earlier` uses."""
    use = use_of("planned", client, rounds)
    return ExamplePrivacyPlan(
        steps=use.steps // rounds,
        sampling_rate=use.privacy.sampling_rate,
        noise_multiplier=use.privacy.noise_multiplier,
        epsilon=epsilon_of_uses(earlier.including(use), delta),
        delta=delta,
        unprotected=earlier.unprotected,
    )
