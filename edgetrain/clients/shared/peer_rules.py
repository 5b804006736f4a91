"""Check work against a site's peers (ADR 26).

Peers are sites that have agreed to mask their results against each other, so that the operator learns only their sum.
These rules refuse work from which one site's part of that sum could be recovered.

*Work* is what the operator asks of sites: to `train`, to `evaluate`, to name their `columns`, or to send a `tally`. The
`code` of a `WorkRefused` is all that the operator learns of the reason.
"""

from edgetrain import limits
from edgetrain.contracts import PeerMasks, RoundTerms, SitePolicy, SiteTerms
from edgetrain.errors import WorkRefused


def check_peers(policy: SitePolicy, terms: SiteTerms, training: RoundTerms | None) -> None:
    """Check that the work is for exactly the policy's peers, and is masked against them.

    If the policy has no peers, the work must not ask for such masks. `terms` describe the work, and have the masks for
    a tally. `training` are the terms of a round, which have the masks for an update, and count only for `train`.

    Raises:
        WorkRefused: the work does not fit the peers.
    """
    update = training if terms.work == "train" else None
    # A tally and an update have separate masks. The names and kinds of columns are no sum, and so have none.
    masks = []
    if terms.work != "columns":
        masks.append(terms.masks)
    if update is not None:
        masks.append(update.masks)
    if not policy.peers:
        if any(isinstance(mask, PeerMasks) for mask in masks):
            raise WorkRefused("the work is masked against peers, and the policy has none", code="masks")
        return
    # The group is this site and its peers. Only a device's policy may lack a name.
    group = sorted([policy.name or "", *policy.peers])
    if sorted(terms.sites) != group:
        raise WorkRefused(
            f"the work is for {', '.join(terms.sites) or 'devices'}, and peers allows only {', '.join(group)} together",
            code="cohort",
        )
    # `fewest` is the smallest number of sites whose sum may be revealed. It has to be the whole group.
    if not all(isinstance(mask, PeerMasks) and mask.fewest == len(group) for mask in masks):
        raise WorkRefused("the work is not masked against the other sites, which peers requires", code="masks")
    # With a privacy budget, noise bounds what the operator learns even from this site's own update.
    if update is not None and policy.max_example_epsilon is None and policy.max_epsilon is None:
        _check_weights(update)


def _check_weights(terms: RoundTerms) -> None:
    """Refuse terms with which the operator could change the weight of only one site in the sum.

    Two sums with different weights can be solved for that site's update. So each site must be weighted by all of its
    examples: equal weights are refused, and so is a limit on the examples that is lower than the default.
    """
    # A run with `privacy` gives all clients the same weight.
    if terms.privacy is not None or (terms.masks is not None and terms.masks.weighting != "examples"):
        raise WorkRefused(
            "the run gives all sites the same weight, which peers allows only with a privacy budget", code="noise"
        )
    if terms.max_examples < limits.DEFAULT_MAX_EXAMPLES:
        raise WorkRefused(
            f"the run trains on at most {terms.max_examples:,} examples of a site, "
            "which peers allows only with a privacy budget",
            code="noise",
        )
