"""The conditions and messages for masking a learner's sums by default (ADR 74).

The clients of a *learner* (boosted trees, or a solved linear layer) send sums over their examples, from which single
rows can be read. Such a run therefore gets secure aggregation ("masks") without asking for it, unless its input
declines, the deployment has no mask keeper, or its rounds are too small. It then gets a warning instead.

With *masks*, each client adds random numbers to its sums, and only their total can be removed. The *mask keeper* is the
service that supplies that total. Its *terms* include `fewest`, the smallest number of clients for which it does so.
`wanted` is the input of the run that is being checked.
"""

from typing import Final

from edgetrain.contracts import MIN_MASKED, KeeperTerms, RunInput

OPT_OUT: Final = "--no-secure-aggregation"
DECLINED: Final = f"secure_aggregation is false in the run's input, as with {OPT_OUT}"
NO_KEEPER: Final = (
    "no mask keeper is deployed. Deploy one, or let sites pin each other with `edgetrain site peer` "
    "(docs/secure_aggregation.md)"
)


def find_small_size(wanted: RunInput, fewest: int) -> str | None:
    """Name the first setting that lets a round have fewer than `fewest` updates, as in "min_clients is 2"; or None."""
    sizes = {"clients_per_round": wanted.clients_per_round, "min_clients": wanted.min_clients}
    # The keys appear in the message. `most_updates` is the number of updates with which a round closes at the latest:
    # those of the imported clients, which Lambda functions train, and those wanted from devices.
    sizes["device_goal with the functions' clients"] = wanted.most_updates
    return next((f"{name} is {size}" for name, size in sizes.items() if size is not None and size < fewest), None)


def explain_small_round(wanted: RunInput, keeper: KeeperTerms | None) -> str | None:
    """Return why a run's rounds are too small for masks, or None. `keeper` is None if its terms are unknown."""
    fewest = MIN_MASKED if keeper is None else keeper.fewest
    small = find_small_size(wanted, fewest)
    if small is None:
        return None
    return f"{small}, and masks need {fewest} clients in each round"


def warn_of_plain_sums(cause: str) -> str:
    """Return the warning about a learner's run without masks."""
    return f"The sums are not masked, so the operator can read single rows of each client from them: {cause}."


def announce_masks(wanted: RunInput, keeper: KeeperTerms | None) -> str:
    """Say that a run has got masks by default. `keeper` is None if its terms are unknown."""
    if keeper is None:
        return (
            "The sums will be masked, so that the operator reads only their total, "
            "unless a round has fewer clients than this deployment requires for that."
        )
    fewest = max(wanted.quorum, keeper.fewest)
    return f"The sums are masked, and each round needs at least {fewest} clients. {OPT_OUT} turns the masks off."
