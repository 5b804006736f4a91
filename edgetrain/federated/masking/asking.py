"""The requests of a round's steps to the mask keeper, independent of where it runs."""

from typing import Protocol

from edgetrain.contracts import KeeperTerms, SeedsQuestion, SumQuestion


class MaskKeeper(Protocol):
    """The party in secure aggregation that decrypts the seeds of the clients' masks, and returns only their sum.

    All methods raise `TransientError` if a retry may succeed.
    """

    def terms(self) -> KeeperTerms:
        """Return the public key, and what the keeper requires of a run."""
        ...

    def unreadable(self, question: SeedsQuestion) -> tuple[str, ...]:
        """Return the clients whose seeds the keeper cannot decrypt."""
        ...

    def masks(self, question: SumQuestion) -> bytes:
        """Return a part of the sum of these clients' masks, in numbers of `masked_bytes`.

        Raises:
            MasksRefused: there are too few clients, the numbers are too narrow for noise,
                or the round was answered for another set.
        """
        ...
