"""Say which tests were chosen for a change, and why."""

from tests.parts.budget import Offer
from tests.parts.changes import Change
from tests.parts.choice import Choice, Reach
from tests.parts.offers import Files, sum_offers


def describe_choice(change: Change | None, reach: Reach, choice: Choice) -> str:
    """Return a line about the change, and a table of what runs and what is left out."""
    if change is None:
        heading = "The change is unknown."
    else:
        origin = f" ({change.origin})" if change.origin else ""
        heading = f"Files that differ from {change.base[:8]}{origin}: {len(change.files)}."
    if reach.why_wide:
        heading += f" It counts as a wide change: {reach.why_wide}."
    missed = [offer for offer in choice.left_out if any(file in reach.distances for file in offer.tests[1])]
    groups = {
        "with new tests": choice.new,
        "affected, nearest first": choice.affected,
        f"in turn, one in {choice.turns}": choice.in_turn,
        "together": choice.chosen,
        "left out": choice.left_out,
        "  of these, affected": missed,
    }
    lines = [f"edgetrain: {heading}", f"  {'tests beyond `make test`':<28}{'files':>6}{'recorded seconds':>18}"]
    for name, offers in groups.items():
        lines.append(f"  {name:<28}{len(_list_files(offers)):>6}{sum_offers(offers):>18.0f}")
    return "\n".join(lines)


def list_choice(reach: Reach, choice: Choice) -> str:
    """Return a line for each file, with what becomes of it and its steps from the change."""
    groups = {"new": choice.new, "affected": choice.affected, "in turn": choice.in_turn, "left out": choice.left_out}
    lines = [f"{'':<10}{'steps':>6}{'seconds':>9}  file"]
    for name, offers in groups.items():
        for offer in offers:
            _, files = offer.tests
            for file in files:
                steps = reach.distances.get(file, "-")
                lines.append(f"{name:<10}{steps:>6}{offer.seconds / len(files):>9.1f}  {file}")
    lines.append(
        "Steps are imports or names between a changed file and a test. "
        "Files that `make test` runs whole are not listed."
    )
    return "\n".join(lines)


def _list_files(offers: list[Offer[Files]]) -> list[str]:
    return [file for offer in offers for file in offer.tests[1]]
