"""Decide which rounds and models of a run have to go with an erased client's updates (ADR 69).

The difference of two successive global models is the sum of the round's updates. Deleting the other updates does not
hide the client's part of it: there may be none, or a run with the same seed may make them again. So the round's model
goes, too, and with it the next round's updates, from which it could be computed back. Such rounds without a model
between them are a *span*. The model of a published version cannot go, so a span that meets one grows backwards.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field


@dataclass
class Reach:
    """The rounds that lose their updates, that lose their model, and whose published model hides nothing."""

    updates: set[int] = field(default_factory=set)
    models: set[int] = field(default_factory=set)
    exposing: set[int] = field(default_factory=set)


@dataclass(frozen=True, kw_only=True)
class RunRounds:
    """What decides the reach of an erasure in one run.

    Attributes:
        summed: By round, the clients whose updates are in its sum.
        erased: All clients that have been erased from the run, including the present one.
        published: The rounds whose model is also that of a version.
        has_memory: Later rounds carry more of a sum than the weights, such as a momentum or SCAFFOLD's control variate.
        is_learner: A model does not show the round's sum, so one round with another client hides an update.
    """

    summed: Mapping[int, Collection[str]]
    erased: Collection[str]
    published: Collection[int]
    has_memory: bool = False
    is_learner: bool = False

    def find_reach(self, client: str) -> Reach:
        """Return what has to go so that no update of this client can be computed by subtraction."""
        reach = Reach()
        for number in (number for number, clients in self.summed.items() if client in clients):
            span = self._find_span(number)
            reach.updates.update(span)
            reach.models.update(span[:-1])
            if span[-1] in self.published and not self._hides(span):
                reach.exposing.add(span[-1])
        # Each array of a later state is one more equation for the span's sums, and leads back to the state before it.
        if self.has_memory and reach.updates:
            reach.updates = reach.models = set(range(min(reach.updates), max(self.summed) + 1))
        return reach

    def _find_span(self, number: int) -> range:
        """Return the shortest span that hides the updates of a round, or else the longest possible one."""
        first = last = number
        # A span that ends after the run's last round has no model at its end, and so hides everything.
        while not self._hides(range(first, last + 1)) and last not in self.published:
            if last not in self.summed:
                return range(first, last + 1)
            last += 1
        while not self._hides(range(first, last + 1)) and first > 1 and first - 1 not in self.published:
            first -= 1
        return range(first, last + 1)

    def _hides(self, span: range) -> bool:
        """Return whether the difference of the models at a span's ends hides the erased clients' updates."""
        has_others = any(one not in self.erased for number in span for one in self.summed.get(number, ()))
        return has_others and (len(span) > 1 or self.is_learner)
