"""Encode and add tallies, with or without secure aggregation.

A *tally* is a vector of counts or sums from the test set of one site or device, such as its confusion matrix. The sum
of all tallies gives the metrics of all test sets together. An invalid tally is left out with a reason, so that one
client cannot prevent the metrics. A tally may be followed by its owner's *omissions* (`omissions.py`):
how many examples it has left out, and why. Last comes a *supplement*, with sums over the examples' sources and weights.
An owner that sends none has zeros there. In a private run, a site may add a score *histogram*.

With secure aggregation, each client adds a random *mask* to its numbers. With `Masks`, it also sends the mask's *seed*,
encrypted for the *mask keeper*, which reveals only the sum of at least `fewest` masks. With `PeerMasks`, sites mask
against each other. Their masks cancel in the sum over all of them, provided that all have derived them from the same
*context*, a hash of the work.
"""

import base64
import binascii
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

import numpy as np
import numpy.typing as npt

from edgetrain import limits
from edgetrain.common.array_types import Int64
from edgetrain.contracts import Masks, Measuring, PeerMasks, SeedsQuestion, SiteTerms, SumQuestion, Tally
from edgetrain.contracts.privacy.masks import too_few_masked
from edgetrain.errors import MasksRefused
from edgetrain.federated.masking.asking import MaskKeeper
from edgetrain.federated.masking.checks import find_context_mismatch
from edgetrain.federated.sums.omissions import are_possible_omissions

Uint64 = npt.NDArray[np.uint64]
BYTES_PER_NUMBER: Final = 8


def pack_tally(
    numbers: Int64 | Uint64,
    seed: str | None = None,
    context: str | None = None,
    omissions: Int64 | Uint64 | None = None,
    supplement: Int64 | Uint64 | None = None,
    histogram: Int64 | Uint64 | None = None,
) -> Tally:
    """Return a tally with `numbers` in base64.

    A masked one has the `seed` for the mask keeper, or the `context` of its peers' masks.
    """
    further = {"omissions": omissions, "supplement": supplement, "histogram": histogram}
    packed = {name: _pack_numbers(values) for name, values in further.items() if values is not None}
    return Tally(numbers=_pack_numbers(numbers), seed=seed, context=context, **packed)


def locate_histogram(size: int) -> int:
    """Return where a histogram begins in the mask of a tally with `size` numbers."""
    return size + limits.OMISSION_NUMBERS + limits.SUPPLEMENT_NUMBERS


def _pack_numbers(numbers: Int64 | Uint64) -> str:
    return base64.b64encode(numbers.astype("<u8").tobytes()).decode()


@dataclass(frozen=True)
class TallySum:
    """The `total` of the tallies of `clients`, or `why` there is none.

    `left_out` has the reason for each client whose tally is invalid. The total ends with the sum of the supplements, if
    there are any, and if it is known.
    """

    total: Int64 | None
    clients: tuple[str, ...]
    left_out: Mapping[str, str]
    why: str | None = None
    #: The sum of the clients' omissions, or None if it is unknown. `telling` is the number of clients in it.
    omissions: Int64 | None = None
    telling: int = 0
    #: Whether masks hide the sum of the supplements, because only some clients have sent one.
    hides_supplement: bool = False
    #: The sum of the score histograms, if these were expected and no client is `without_histogram`.
    histogram: Int64 | None = None
    without_histogram: tuple[str, ...] = ()


def sum_tallies(
    tallies: Mapping[str, Tally],
    size: int,
    terms: SiteTerms | Measuring,
    keeper: MaskKeeper | None,
    contradiction_in: Callable[[Int64], str | None] = lambda _: None,
    supplement_size: int = 0,
    histogram_size: int = 0,
) -> TallySum:
    """Add the valid tallies, and remove their masks.

    Args:
        tallies: by client.
        size: the number of integers that each tally must have.
        terms: what the clients were asked for, including how to mask it.
        keeper: the deployment's mask keeper, if it has one.
        contradiction_in: returns why some numbers are impossible, or None.
            It is applied to each unmasked tally, and to the sum.
        supplement_size: the number of integers in a supplement.
        histogram_size: the number of integers in a score histogram, or 0 if none is expected.

    Raises:
        MasksRefused: the keeper has already answered for other clients.
    """
    # The phases: leave out invalid tallies, make sure that the masks can be removed, add the numbers, and check the
    # sum. `total` has the tally's numbers, the omissions, the supplement and the histogram. It wraps modulo 2^64 as
    # the masks do.
    decoded = {
        client: _decode_tally(tally, size, supplement_size, histogram_size, terms.masks, contradiction_in)
        for client, tally in tallies.items()
    }
    left_out = {client: reason for client, reason in decoded.items() if isinstance(reason, str)}
    numbers = {client: values for client, values in decoded.items() if not isinstance(values, str)}
    if not numbers:
        return TallySum(None, (), left_out, "no tally is valid")
    end = size + limits.OMISSION_NUMBERS
    last = locate_histogram(size)
    total = np.zeros(last + histogram_size, np.uint64)
    if isinstance(terms, SiteTerms) and isinstance(terms.masks, PeerMasks):
        if (why := _explain_uncancelled_masks({site: tallies[site] for site in numbers}, terms)) is not None:
            return TallySum(None, tuple(numbers), left_out, why)
    elif isinstance(terms.masks, Masks):
        if keeper is None:
            return TallySum(None, tuple(numbers), left_out, "the deployment no longer has a mask keeper")
        seeds = {client: tallies[client].seed or "" for client in numbers}
        # The keeper's sum has to cover only what some client has sent.
        count = end if any(tallies[client].omissions for client in numbers) else size
        if any(tallies[client].supplement for client in numbers):
            count = end + supplement_size
        if any(tallies[client].histogram for client in numbers):
            count = len(total)
        try:
            masks = _fetch_mask_sum(keeper, terms, seeds, count)
        # The keeper answers for only one set of clients. A question that it refuses for an unreadable seed does not
        # count as that answer, so it can be asked again without those clients.
        except MasksRefused:
            for client in keeper.unreadable(SeedsQuestion(**_make_question_fields(terms), seeds=seeds)):
                del seeds[client], numbers[client]
                left_out[client] = "the mask keeper cannot decrypt its tally's seed"
            masks = _fetch_mask_sum(keeper, terms, seeds, count)
        if masks is None:
            return TallySum(None, tuple(numbers), left_out, too_few_masked(len(numbers), terms.masks.fewest))
        total[:count] -= masks
    decoded_omissions = (_decode_omissions(tallies[client], is_masked=terms.masks is not None) for client in numbers)
    known_omissions = [values for values in decoded_omissions if values is not None]
    for values in numbers.values():
        total[:size] += values[:size]
        total[end : end + len(values) - size] += values[size:]
    for values in known_omissions:
        total[size:end] += values
    without_histogram = tuple(client for client in numbers if histogram_size and not tallies[client].histogram)
    for client in numbers:
        if encoded := tallies[client].histogram:
            total[last:] += np.frombuffer(base64.b64decode(encoded), "<u8")
    summed, omissions, supplement, _, histogram = np.split(
        total.view(np.int64), [size, end, end + supplement_size, last]
    )
    # Masks cancel only in the sum over all clients.
    supplements = sum(len(values) > size for values in numbers.values())
    is_hidden = terms.masks is not None and 0 < supplements < len(numbers)
    if supplements and not is_hidden:
        summed = np.concatenate([summed, supplement])
    if (contradiction := contradiction_in(summed)) is not None:
        return TallySum(None, tuple(numbers), left_out, f"the sum of the tallies is impossible: {contradiction}")
    result = TallySum(summed, tuple(numbers), left_out, hides_supplement=is_hidden, without_histogram=without_histogram)
    if histogram_size and not without_histogram:
        result = replace(result, histogram=histogram)
    is_readable = bool(known_omissions) if terms.masks is None else len(known_omissions) == len(numbers)
    if not is_readable or not are_possible_omissions(omissions):
        return result
    return replace(result, omissions=omissions, telling=len(known_omissions))


def _decode_omissions(tally: Tally, *, is_masked: bool) -> Uint64 | None:
    """Return the numbers that follow a tally.

    If they are missing or invalid, they are unknown, and the tally still counts.
    """
    try:
        body = base64.b64decode(tally.omissions or "", validate=True)
    except binascii.Error:
        return None
    if len(body) != BYTES_PER_NUMBER * limits.OMISSION_NUMBERS:
        return None
    numbers = np.frombuffer(body, "<u8")
    return numbers if is_masked or are_possible_omissions(numbers.view(np.int64)) else None


def _explain_uncancelled_masks(tallies: Mapping[str, Tally], terms: SiteTerms) -> str | None:
    """Return why the masks of peers do not cancel in the sum of these tallies, or None if they do."""
    if missing := [site for site in terms.sites if site not in tallies]:
        return (
            "the sites mask against each other, so a sum needs all their tallies, "
            f"and there is none of {', '.join(missing)}"
        )
    return find_context_mismatch({site: tally.context for site, tally in tallies.items()})


def _fetch_mask_sum(
    keeper: MaskKeeper, terms: SiteTerms | Measuring, seeds: dict[str, str], size: int
) -> Uint64 | None:
    """Ask the mask keeper for the sum of the masks with these seeds.

    Return None if there are no masks, or too few seeds.
    """
    if terms.masks is None or len(seeds) < terms.masks.fewest:
        return None
    return np.frombuffer(
        keeper.masks(SumQuestion(**_make_question_fields(terms), seeds=seeds, first=0, count=size)), "<u8"
    )


def _make_question_fields(terms: SiteTerms | Measuring) -> Mapping[str, Any]:
    """Return the fields that all questions to the mask keeper about these tallies have in common."""
    masks = {} if terms.masks is None else terms.masks.model_dump(include={"nonce", "fewest", "version"})
    return {"run_id": terms.run_id, "round": terms.round, "masked_bytes": BYTES_PER_NUMBER, **masks}


def _decode_tally(
    tally: Tally,
    size: int,
    supplement_size: int,
    histogram_size: int,
    masks: Masks | PeerMasks | None,
    contradiction_in: Callable[[Int64], str | None],
) -> Uint64 | str:
    """Return a tally's numbers with any supplement, or why it is invalid."""
    try:
        encoded = (tally.numbers, tally.supplement or "", tally.histogram or "")
        body, supplement, histogram = (base64.b64decode(one, validate=True) for one in encoded)
    except binascii.Error:
        return "its tally is not base64"
    if len(body) != BYTES_PER_NUMBER * size:
        return f"its tally has {len(body)} bytes: expected {BYTES_PER_NUMBER * size}"
    if supplement and len(supplement) != BYTES_PER_NUMBER * supplement_size:
        return f"its tally's supplement has {len(supplement)} bytes: expected {BYTES_PER_NUMBER * supplement_size}"
    if tally.histogram and len(histogram) != BYTES_PER_NUMBER * histogram_size:
        return f"its tally's histogram has {len(histogram)} bytes: expected {BYTES_PER_NUMBER * histogram_size}"
    # A tally must have a seed exactly if its mask is for the keeper, and a context exactly if it is against peers.
    if (tally.seed is not None, tally.context is not None) != (isinstance(masks, Masks), isinstance(masks, PeerMasks)):
        return "its tally has a mask: expected none" if masks is None else "its tally has no mask: expected one"
    numbers = np.frombuffer(body + supplement, "<u8")
    wrong = contradiction_in(numbers.view(np.int64)) if masks is None else None
    return numbers if wrong is None else f"its tally is impossible: {wrong}"
