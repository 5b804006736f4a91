"""What `edgetrain site check` says about a site's peers.

*Peers* are the partner sites whose keys the owner has pinned. They add masks to their updates that cancel out in the
sum of all of them, so the operator can read only that sum.

`policy` is the owner's rules for the site, and `rules` is their part for one task. Its `shares` list what may leave the
site in addition to updates: `own_metrics` and `loss` are figures of this site alone.
"""

from collections.abc import Iterator

from edgetrain.contracts import SitePolicy, TaskPolicy


def describe_masking(policy: SitePolicy) -> str:
    """Return a phrase on how a site's updates and tallies are masked. The policy must have at least one peer."""
    *others, last = policy.peers
    names = " and ".join(filter(None, [", ".join(others), last]))
    return f"masked against {names}, so that only the sum of all {len(policy.peers) + 1} sites can be read"


def peer_warnings(policy: SitePolicy, rules: TaskPolicy) -> Iterator[str]:
    """Yield what the policy's peers do not hide."""
    if not policy.peers:
        return
    # In a sum of two, each site can subtract its own update and get the other's.
    if len(policy.peers) == 1:
        yield (
            f"With only one peer, {next(iter(policy.peers))} can compute this site's update from each model: "
            "pin at least two"
        )
    # A site with peers works only together with exactly those, so no run can have more sites.
    if rules.min_sites > len(policy.peers) + 1:
        yield (
            f"All work will be refused: min_sites is {rules.min_sites}, "
            f"and this site and its peers are {len(policy.peers) + 1}"
        )
    if unmasked := [share for share in ("own_metrics", "loss") if share in rules.shares]:
        yield (
            f"Peers do not hide {' and '.join(unmasked)}: what shares allows there leaves without a mask, "
            "under the site's name"
        )
