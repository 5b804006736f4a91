"""The number of elements in a masked update, the bytes of an element, and the noise in their sum."""

from collections.abc import Collection, Sequence
from math import ceil

from edgetrain.contracts import NOISY_BYTES, ClientData, NumberFormat, RoundPrivacy, RunRecord, TensorSpec
from edgetrain.federated.privacy.norm_limits import compute_noise_deviation
from edgetrain.federated.sums import number_format


def choose_round_format(run: RunRecord, clients: Sequence[ClientData], privacy: RoundPrivacy | None) -> NumberFormat:
    """Return the number format of a round in which functions train `clients`.

    With masks the format includes the bytes of an element: the fewest in which the sum of all updates fits.
    If the run is also private, the format includes how much noise the mask keeper adds.
    """
    given = run.input
    chosen = number_format.choose_number_format(given.clients_per_round, given.max_abs_delta, given.max_examples)
    if not given.secure_aggregation:
        return chosen
    if run.learner is not None:
        return chosen.model_copy(
            update={"masked_bytes": run.learner.count_masked_bytes(given.count_most_examples(clients))}
        )
    if privacy is not None and privacy.where == "server":
        assert run.parameters is not None, "StartRun writes it for these runs"  # noqa: S101
        noise = ceil(compute_noise_deviation(privacy.clip_norm, privacy.noise_multiplier, chosen, run.parameters))
        return chosen.model_copy(update={"masked_bytes": NOISY_BYTES, "masked_noise": noise})
    weight = len(clients) + given.devices
    if given.strategy.weighting == "examples":
        counts = (client.num_examples if client.is_counted else given.max_examples for client in clients)
        weight = sum(counts) + given.devices * given.max_device_examples
    largest = weight * given.max_abs_delta * 2.0**chosen.fraction_bits
    return chosen.model_copy(update={"masked_bytes": 6 if largest < 2.0**47 else 8})


def count_elements(specs: Sequence[TensorSpec], statistics: Collection[str]) -> int:
    """Return the number of integers in a masked update. A parameter takes one, or two if `statistics` names its tensor.

    Those are the moving means and variances of normalisation layers. They can be too large for one fixed-point integer,
    so each is split into two (`edgetrain.federated.sums.large_numbers`).
    """
    return sum(spec.size * (2 if spec.name in statistics else 1) for spec in specs)
