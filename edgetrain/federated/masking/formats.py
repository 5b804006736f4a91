"""Choose how a round's updates are written as integers, and count the integers of a masked update.

SelectClients calls `choose_round_format`, and stores the result with the round's cohort. A verification of the run
computes it again. In a `NumberFormat`, each number is multiplied by 2^`fraction_bits` and rounded (docs/adr/0003).

With secure aggregation, clients add random masks to these integers, and sums wrap around at the size of an integer. So
the format then also has that size (`masked_bytes`), which must be large enough for the true sum.
"""

from collections.abc import Collection, Sequence
from math import ceil

from edgetrain.contracts import NOISY_BYTES, ClientData, NumberFormat, RoundPrivacy, RunRecord, TensorSpec
from edgetrain.federated.privacy.norm_limits import compute_noise_deviation
from edgetrain.federated.sums import number_format


def choose_round_format(run: RunRecord, clients: Sequence[ClientData], privacy: RoundPrivacy | None) -> NumberFormat:
    """Return the number format of a round.

    `clients` are the imported clients that Lambda functions train in it; the run's input says how many devices may join
    them. `privacy` is None unless the run has differential privacy for whole clients.

    With masks the format includes the bytes of an integer: 6 if the sum of all updates fits into them, and otherwise 8.
    If the mask keeper adds noise, the format includes its standard deviation, and integers have `NOISY_BYTES`.
    """
    run_input = run.input
    chosen = number_format.choose_number_format(
        run_input.clients_per_round, run_input.max_abs_delta, run_input.max_examples
    )
    if not run_input.secure_aggregation:
        return chosen
    # A learner's update has sums over the examples, whose bound only the learner knows.
    if run.learner is not None:
        return chosen.model_copy(
            update={"masked_bytes": run.learner.count_masked_bytes(run_input.count_most_examples(clients))}
        )
    # `where` is who adds the noise of a private round. With masks, the server's part is done by the mask keeper.
    if privacy is not None and privacy.where == "server":
        assert run.parameters is not None, "StartRun writes it for these runs"  # noqa: S101
        noise = ceil(compute_noise_deviation(privacy.clip_norm, privacy.noise_multiplier, chosen, run.parameters))
        return chosen.model_copy(update={"masked_bytes": NOISY_BYTES, "masked_noise": noise})
    # Each update is multiplied by its weight in the mean, which is 1 or its number of examples. The largest possible
    # number stands in for that of a device, and for that of a client whose trainer loads the data (not `is_counted`).
    max_total_weight = len(clients) + run_input.devices
    if run_input.strategy.weighting == "examples":
        counts = (client.num_examples if client.is_counted else run_input.max_examples for client in clients)
        max_total_weight = sum(counts) + run_input.devices * run_input.max_device_examples
    # `max_abs_delta` bounds each number of an update. Six bytes save a quarter of the upload, and suffice if the
    # largest possible sum fits into 47 bits and a sign.
    largest_sum = max_total_weight * run_input.max_abs_delta * 2.0**chosen.fraction_bits
    return chosen.model_copy(update={"masked_bytes": 6 if largest_sum < 2.0**47 else 8})


def count_elements(specs: Sequence[TensorSpec], statistics: Collection[str]) -> int:
    """Return the number of integers in a masked update. A parameter takes one, or two if `statistics` names its tensor.

    Those are the moving means and variances of normalisation layers. They can be too large for one fixed-point integer,
    so each is split into two (`edgetrain.federated.sums.large_numbers`).
    """
    return sum(spec.size * (2 if spec.name in statistics else 1) for spec in specs)
