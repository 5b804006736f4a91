"""What a site sends about its work besides an update: counts and sums, its own metrics, or the code of a refusal.

A site never sends an error's text, which could quote its data. It sends a code, and the operator's side has the
sentence for it (`REFUSALS`).

With secure aggregation, a site adds a random *mask* to its numbers, so that only the sum over sites can be read. The
masks are removed by the *mask keeper*, a service in another account, or cancel among the site's *peers*, the other
sites of the sum. The operator *wakes* a site to make it ask for its work.
"""

from collections.abc import Iterable
from typing import Annotated, Final, Literal

from pydantic import Field

from edgetrain import limits
from edgetrain.contracts.base import Contract, Identifier, Sha256, optional
from edgetrain.contracts.privacy.masks import SealedSeed
from edgetrain.contracts.sites.descriptions import SiteColumns
from edgetrain.contracts.tasks import MetricName
from edgetrain.errors import RefusalCode

#: A round's training, the evaluation of a run's last model, and the two kinds of question about a table.
SiteWork = Literal["train", "evaluate", "columns", "tally"]
Metrics = Annotated[dict[MetricName | Literal["loss"], float], Field(max_length=50)]
#: What the operator learns from each code.
REFUSALS: Final[dict[RefusalCode, str]] = {
    "paused": "its owner has paused it",
    "task": "its policy does not have this task",
    "program": "its owner has not approved this program with `edgetrain site approve`",
    "strategy": "its policy does not name the SHA-256 of this strategy's file under strategies",
    "trainer": (
        "its policy does not name the hash of this task's code under trainers; "
        "in an AWS account that also needs an instance_type"
    ),
    "examples": (
        "its policy requires more examples or steps in a round, by default 2 steps, which --epochs or --steps gives"
    ),
    "masks": (
        "its policy requires masks for the keeper that it trusts, or against the keys of its peers, "
        "which --secure-aggregation gives"
    ),
    "cohort": "its policy requires more sites in each sum, or exactly its peers",
    "subset": (
        "it was described exactly together with other sites, and a description without them would show a site's small "
        "groups; ask at least the same sites, or ask the owners to raise description_series"
    ),
    "difference": (
        "next to an earlier description, this one would show a few people: its rows or groups are nearly the same; "
        "its owner finds the cause and the remedy with `edgetrain site log`"
    ),
    "repeated": (
        "it has used this round's masks for a result that it no longer has, and may not use them again; start a new run"
    ),
    "noise": "its policy requires noise that the run does not have, such as that of --example-epsilon",
    "budget": "its privacy budget has no room for this round",
    "unconfirmed": (
        "it has lost the record of its spent privacy; its owner confirms what was spent with `edgetrain site confirm`"
    ),
    "rate": "it has reached its limit of rounds for today",
    "shares": "its policy does not share this; a learner's run, or an AUC by group, needs `sums` in its shares",
    "groups": (
        "its test set has changed by fewer people than its min_group since it was measured by group, "
        "so the difference would show them; repeat this when more rows have changed"
    ),
    "version": "its version of Edgetrain does not know this work; its owner has to upgrade it",
    "data": "its data cannot be used for this task; its owner finds the cause with `edgetrain site log`",
    "failed": "the work has failed; its owner finds the cause with `edgetrain site log`",
}

#: Why a site cannot be woken: it no longer exists or does not admit the operator's account, AWS rejects that account's
#: credentials in the site's region, or Lambda does not answer there.
Obstacle = Literal["gone", "region", "outage"]
OBSTACLES: Final[dict[Obstacle, str]] = {
    "gone": "it has left, was removed or is suspended, its stack is gone, or it does not admit this account",
    "region": "the operator's account has not enabled the site's region {region}; the operator does that with "
    "`aws account enable-region --region-name {region}`",
    "outage": "Lambda in the site's region {region} does not answer",
}


class Tally(Contract):
    """Counts and sums that add exactly over sites or devices. With a `seed` or a `context`, they are masked."""

    numbers: str = Field(
        # Base64 takes 4 characters for every 3 bytes, rounded up.
        max_length=4 * -(-8 * limits.TALLY_NUMBERS // 3),
        pattern=r"^[A-Za-z0-9+/]*={0,2}$",
        description="Little-endian integers of 8 bytes, in base64.",
    )
    seed: SealedSeed | None = optional("The seed of the mask, encrypted for the mask keeper.")
    context: Sha256 | None = optional("With masks against peers: the hash of all that they are bound to.")
    omissions: str | None = optional(
        "If the ticket wants them: further integers, which count the examples that were left out. "
        "The mask continues over them.",
        max_length=4 * -(-8 * limits.OMISSION_NUMBERS // 3),
        pattern=r"^[A-Za-z0-9+/]*={0,2}$",
    )
    supplement: str | None = optional(
        "If the ticket wants them: further integers, with sums over the examples' sources and weights. "
        "The mask continues over them, behind the place of the `omissions`.",
        max_length=4 * -(-8 * limits.SUPPLEMENT_NUMBERS // 3),
        pattern=r"^[A-Za-z0-9+/]*={0,2}$",
    )
    histogram: str | None = optional(
        "If the ticket wants it: the integers of a score histogram. "
        "The mask continues over them, behind the place of the longest `supplement`.",
        max_length=4 * -(-8 * limits.HISTOGRAM_NUMBERS // 3),
        pattern=r"^[A-Za-z0-9+/]*={0,2}$",
    )


class OwnMetrics(Contract):
    """A model's metrics on one site's own test set."""

    examples: int = Field(ge=1)
    metrics: Metrics
    personal: Metrics | None = optional("In a personalised run: those of the site's own model.")


class SiteResult(Contract):
    """The end of a site's work. Each field is left out if the site's policy does not share it."""

    refusal: RefusalCode | None = optional("Why the site has not done the work.")
    tally: Tally | None = optional(
        "Of the round's first model on the site's test set, or for a question about its tables."
    )
    own: OwnMetrics | None = optional("The same model's metrics at this site alone.")
    columns: SiteColumns | None = optional("The names and kinds of its tables' columns.")
    input_order: Sha256 | None = optional(
        "With an update from tables whose columns the task does not name: "
        "a checksum of the run's id and their names, in order."
    )


class SiteOutcome(Contract):
    """The outcome of a site's work, as the operator knows it.

    It says how often the site was woken, whether it was reachable, whether it asked for work, and what it answered. The
    `obstacle` has a meaning only if the site is not reachable.
    """

    site: Identifier
    wakes: int = Field(default=0, ge=0)
    is_reachable: bool = True
    # `exclude_if` leaves a field out of the JSON while it has its default, as `optional` does for None.
    obstacle: Obstacle = Field(default="gone", exclude_if=lambda obstacle: obstacle == "gone")
    region: str | None = optional("The site's, if the obstacle is there.")
    has_asked: bool = False
    #: The model has thresholds, which the site's Edgetrain cannot apply. So it was asked for no metrics.
    lacks_thresholds: bool = Field(default=False, exclude_if=lambda lacks: not lacks)
    result: SiteResult | None = None

    @property
    def has_ended(self) -> bool:
        """Return whether there is no reason to wait for the site."""
        return self.result is not None or not self.is_reachable

    @property
    def is_gone(self) -> bool:
        """Return whether the site has no result, and has left, was removed or suspended, or has no stack."""
        return self.result is None and not self.is_reachable and self.obstacle == "gone"

    @property
    def failure(self) -> tuple[str, str] | None:
        """Return the name of an error and a sentence, if the site has not done its work."""
        if self.result is not None:
            code = self.result.refusal
            return None if code is None else ("SiteRefused", f"{code}: {REFUSALS[code]}")
        if not self.is_reachable:
            return "SiteUnreachable", f"it cannot be woken: {OBSTACLES[self.obstacle].format(region=self.region)}"
        if self.has_asked:
            return "UpdateLate", "it began its work, but was too slow for --device-wait"
        return "UpdateMissing", "it did not ask for its work in time"


def names_refusal(cause: str, code: RefusalCode) -> bool:
    """Return whether the cause of a failed execution has a site's refusal with this code.

    Step Functions passes on only an error's name and a text, so the code travels in that text, between colons
    and before its sentence (`SiteOutcome.failure`).
    """
    return f": {code}: " in cause


def by_cause(failures: Iterable[tuple[str, str]]) -> str:
    """List failed sites by cause, from pairs of a site and its cause: `north, south (cause); east (other cause)`.

    Every site is named, because the operator has to contact their owners.
    """
    sites: dict[str, list[str]] = {}
    for site, cause in failures:
        sites.setdefault(cause, []).append(site)
    return "; ".join(f"{', '.join(names)} ({cause})" for cause, names in sites.items())
