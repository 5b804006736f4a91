"""Let sites pin each other's keys."""

from edgetrain.contracts import SiteStep
from tests.helpers.sites.operator import SITES, Operator, PlayedSite


def key_of(site: PlayedSite, step: str = "key") -> str:
    return site.courier.serve(SiteStep(step=step, policy=site.policy)).key


def pin(site: PlayedSite, peers: dict[str, str], *, declares: bool = True) -> None:
    site.allow({"peers": peers})
    if declares:
        site.join("")


def pin_all(operator: Operator, *names: str) -> None:
    public = {name: key_of(operator.sites[name]) for name in names or SITES}
    for name in public:
        pin(operator.sites[name], {other: key for other, key in public.items() if other != name})
