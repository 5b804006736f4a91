"""Check a run or a question against the peers that its sites have declared, before any site is asked.

Sites that are *peers* have pinned each other's public keys. They mask their updates against each other, without a mask
keeper, and work only if exactly that group takes part. The sites enforce these rules themselves; checking them here
turns a failed round into an early refusal that names the remedy.

A *question* asks sites about their tables, outside a run. The *mask keeper* is the service that otherwise removes the
masks from a sum. A site's `declared` is the part of its policy that it has reported to the deployment. The sites' own
rules are in `clients/shared/peer_rules.py`, whose codes (`cohort`, `masks`, `noise`) the messages here quote.
"""

from collections.abc import Sequence
from typing import Final

from edgetrain import limits
from edgetrain.contracts import RunInput, SiteDeclaration, SiteRow
from edgetrain.contracts.privacy.peers import group_hash
from edgetrain.errors import EdgetrainError, InvalidRunInput

#: Stands in for a site that has declared nothing.
SILENT: Final = SiteDeclaration(tasks={})
#: Ends the refusals that may rest on an outdated declaration, because a site has not reported its new policy yet.
TELL: Final = "if that is done and deployed, `edgetrain site join` there tells this deployment"


def group_of(sites: Sequence[SiteRow], error: type[EdgetrainError]) -> str | None:
    """Return the hash of the sites' names and keys if they are each other's peers, or None if none has peers.

    The hash becomes part of the work's masks, and a site that has pinned other keys refuses that work.

    Raises:
        EdgetrainError: of the class `error`, if a site has other peers than these, or has pinned a wrong key.
    """
    declared = {row.name: row.declared or SILENT for row in sites}
    pinning = {name: declaration for name, declaration in declared.items() if declaration.peers}
    if not pinning:
        return None
    for name, declaration in pinning.items():
        if (group := sorted([name, *declaration.peers])) != sorted(declared):
            raise error(
                f"sites: {name} would refuse (cohort: it works only together with exactly its peers): expected --sites "
                f"{','.join(group)}, or other peers from its owner (`edgetrain site peer`); {TELL}"
            )
    if lacking := [name for name in declared if name not in pinning]:
        raise error(
            f"sites: {', '.join(pinning)} would refuse (masks: peers mask against each other), because "
            f"{', '.join(lacking)} has pinned no peers: ask its owner for `edgetrain site peer NAME KEY`; {TELL}"
        )
    for name, declaration in declared.items():
        for peer, key in declaration.peers.items():
            if key != declared[peer].key:
                raise error(
                    f"sites: {name} would refuse (masks: it has pinned another key than {peer} has): "
                    f"its owner has to get the key from that of {peer}, for `edgetrain site peer {peer} KEY`; {TELL}"
                )
    # Each key has just been compared with a pinned one, so none is None. `or ""` is for the type checker.
    return group_hash({name: declaration.key or "" for name, declaration in declared.items()})


def check_peer_run(wanted: RunInput, sites: Sequence[SiteRow]) -> str | None:
    """Return the result of `group_of`, after checking that the run's options are possible among peers.

    Raises:
        InvalidRunInput: they are not.
    """
    group = group_of(sites, InvalidRunInput)
    if group is None:
        return None
    if not wanted.secure_aggregation:
        raise InvalidRunInput(
            f"secure_aggregation is false: expected true, because {sites[0].name} would refuse (masks: it has peers)"
        )
    # The quorum is `min_clients` if the user has set that, and otherwise the number of sites.
    if wanted.quorum < len(sites):
        raise InvalidRunInput(
            f"min_clients is {wanted.quorum}: expected {len(sites)} or none, "
            "because the sites mask against each other, so there is no sum without all of them"
        )
    if wanted.privacy is not None and wanted.privacy.where == "server":
        raise InvalidRunInput(
            "privacy.where is 'server': expected client, because the sites mask against each other, "
            "so no mask keeper adds noise"
        )
    # The sites whose updates have no noise, because they have neither a budget for single examples (`budget`) nor one
    # for the whole site (`has_site_budget`).
    exact = [
        row.name for row in sites if row.declared and row.declared.budget is None and not row.declared.has_site_budget
    ]
    if exact and (reweighting := _reweighting(wanted)) is not None:
        raise InvalidRunInput(
            f"{reweighting}, because {', '.join(exact)} would refuse (noise: "
            "peers allow that only with a privacy budget, since two sums with different weights show single sites)"
        )
    return group


def _reweighting(wanted: RunInput) -> str | None:
    """Return the setting by which a site's weight differs from its number of examples, and what is expected.

    Return None if there is no such setting. Otherwise the text is the beginning of an error message.
    """
    if wanted.privacy is not None:
        # A private run gives all clients the same weight.
        return "privacy is set: expected none"
    if wanted.strategy.weighting != "examples":
        return f"strategy.weighting is {wanted.strategy.weighting}: expected examples"
    for name, most in {"max_examples": wanted.max_examples, "max_device_examples": wanted.max_device_examples}.items():
        # A lower limit could cut the weight of a large site. Sites refuse it by this same comparison.
        if most < limits.DEFAULT_MAX_EXAMPLES:
            return f"{name} is {most}: expected none"
    return None
