"""What a run asks of the sites and devices that evaluate its models, and which devices take part.

A client answers with a *tally*: counts that are summed over all clients, and then turned into metrics. It sends one
during either kind of `work`: "train", where it first measures the model that it got, or "evaluate", the last evaluation
of the final model.

This module does not import NumPy.

With *masks* (secure aggregation), only the sum of the tallies can be read. The masks come from a *keeper* (`Masks`), or
from secrets between the sites (`PeerMasks`). The *nonce* is a value of the run from which they are derived.
"""

import hashlib
from collections.abc import Iterable
from typing import Final, Literal

from edgetrain import limits
from edgetrain.contracts import Masks, Measuring, PeerMasks, Receipt, RunRecord, TaskSpec
from edgetrain.federated.privacy.noisy_scores import has_probabilities
from edgetrain.migrations.protocol.masks import mark_noisy_tally

#: Why a site or a device that would ignore the model's thresholds is left out of the metrics.
TOO_OLD: Final = "its Edgetrain is too old for this model, which decides by thresholds: upgrade it"


def derive_tally_masks(run: RunRecord, work: str) -> Masks | PeerMasks | None:
    """Return the secure aggregation settings for the tallies sent during `work`, or None if the run has no masks.

    The mask keeper answers only once for each nonce and round, so each kind of work gets a separate nonce.
    """
    if run.masks is None:
        return None
    nonce = hashlib.sha256(f"{work}/{run.masks.nonce}".encode()).hexdigest()[: len(run.masks.nonce)]
    if work == "evaluate" and run.site_needs is not None and run.site_needs.noisy:
        # Some sites will add noise, so all must send the counts of a noisy tally.
        nonce = mark_noisy_tally(nonce)
    return run.masks.model_copy(update={"nonce": nonce})


def wants_metrics(run: RunRecord, number: int, work: str) -> bool:
    """Return whether clients evaluate the model that they get for `work` in round `number`.

    The initial model is not evaluated.
    """
    # `is_reported` means that the run asks sites or devices for metrics at all.
    return run.is_reported and (work == "evaluate" or number > 1)


def wants_histogram(run: RunRecord, spec: TaskSpec) -> bool:
    """Return whether the sites add a score histogram to their tallies of the run's last model.

    With noise, the metrics follow from it. In a private run without, it only shows whether probabilities are true.
    """
    if run.site_needs is not None and run.site_needs.noisy:
        return True
    return run.input.sites_report and run.input.example_privacy is not None and has_probabilities(spec)


def build_measuring_request(
    run: RunRecord, number: int, work: Literal["train", "evaluate"], *, is_last_round: bool = False
) -> Measuring:
    """Return the request that says whether and how devices evaluate the model that they get in round `number`."""
    masks = derive_tally_masks(run, work)
    assert not isinstance(masks, PeerMasks), "only sites have peers"  # noqa: S101
    return Measuring(
        work=work,
        run_id=run.run_id,
        round=number,
        wants_metrics=wants_metrics(run, number, work),
        # Each device's share, rounded up, of the test examples that a measurement needs in total.
        least_examples=-(-limits.MIN_MEASURED // (run.input.device_goal or run.input.devices)),
        masks=masks,
        is_last_round=is_last_round,
    )


def select_measuring_receipts(receipts: Iterable[Receipt]) -> list[Receipt]:
    """Return the receipts of the devices whose tallies are summed, sorted by client.

    If more than `limits.MAX_TALLIES` can evaluate, those whose updates have the lowest checksums are taken. That sample
    is arbitrary, but the same in every retry.
    """
    able = sorted((receipt for receipt in receipts if receipt.can_measure), key=lambda receipt: receipt.sha256)
    return sorted(able[: limits.MAX_TALLIES], key=lambda receipt: receipt.client)
