"""Settings of private runs at sites, and what a site has spent."""

from tests.helpers.sites.operator import PlayedSite

STEPS = 8
DP_SGD = {"example_privacy": {"noise_multiplier": 2, "sampling_rate": 0.25}, "client": {"steps": STEPS}}


def again(site: PlayedSite) -> str | None:
    """Resume the run, and return the site's refusal."""
    site.operator.hand_out(execution=f"resumed {len(site.records())}")
    site.run()
    return site.operator.outcome("north").result.refusal


def spent(site: PlayedSite) -> tuple[int, int]:
    """Return the pieces of work of the day, and the rounds that the budget has paid for."""
    totals = site.records()[-1].spent
    return totals.today.get("toy", 0), sum(steps for _, steps in totals.example_steps) // STEPS
