"""Choose the test examples of all clients, so that each example keeps its side and its copies share it (ADR 61).

An example's side is training or test. Its key is a hash of its content, which its copies share, and its draw is a
number from 0 to 1 that follows from the content and the seed. An example of an earlier import keeps the side that it
had there. A new one is a test example if its draw is below the test share. The rest of `Sides.choose` handles data that
are so small that one side would stay empty.

A *hold-out* has the settings of the test set: its `share`, its `seed`, and `last` to test each client's last examples.
Its method `rows` chooses by position. With `is_apart`, no client's sides may depend on another client's examples, as
differential privacy for whole clients requires. Examples with a source go with it (`sources.py`). Earlier sides are
numbers, in the order training, validation, `TEST`, `UNKNOWN`. All masks, keys and draws have one item for each example.
"""

from typing import Final

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.datasets.holdout.decided_sides import DecidedSides
from edgetrain.datasets.holdout.known_sides import NOTHING_KNOWN, TEST, UNKNOWN, KnownSides
from edgetrain.datasets.holdout.source_sides import SourceSides
from edgetrain.datasets.holdout.sources import Sources
from edgetrain.datasets.holdout.train_test_split import MAX_OF_A_CLIENT, HoldOut, ImportHoldOut
from edgetrain.inputs.equal_rows import is_among
from edgetrain.tasks.example_identity import Keys, Mask, RowIdentifier, hash_rows

#: If fewer test examples are expected in all, each client gives at least one.
MIN_EXPECTED: Final = 10


class Sides:
    """The choices during one reading of the data, client by client.

    With an `ImportHoldOut`, it considers earlier imports and other clients. Any other hold-out decides by itself.
    """

    def __init__(self, known: KnownSides = NOTHING_KNOWN) -> None:
        self.known = known
        #: The number of all examples, if Edgetrain divides them among the clients.
        #: No side then depends on that division.
        self.pooled: int | None = None
        self._identifier = RowIdentifier()
        # An identifier counts the rows that it has seen, so the `first_x` of `choose_rows` needs a separate one.
        self._first_identifier = RowIdentifier()
        self._keys = list[Keys]()
        self._sources = SourceSides()
        #: Whether an example is tested, for those whose copy another client could decide differently.
        self._decided = DecidedSides()
        #: The hash that a row had with earlier columns, by its present one.
        self._recoded: dict[int, int] = {}

    def recognise(self, x: Array, earlier_x: Array) -> None:
        """Give rows the sides that they had when their columns were encoded as in `earlier_x`.

        The first call for a row counts.
        """
        earlier = hash_rows(earlier_x)
        is_known = self.known.find(earlier)["side"] != UNKNOWN
        for key, earlier_key in zip(hash_rows(x)[is_known].tolist(), earlier[is_known].tolist(), strict=True):
            self._recoded.setdefault(key, earlier_key)

    def choose_rows(
        self,
        hold_out: HoldOut,
        client: str,
        x: Array,
        y: Array,
        sources: Sources | None = None,
        first_x: Array | None = None,
        later: Mask | None = None,
        *,
        quick_draws: bool = False,
    ) -> Mask:
        """Return which of a client's examples are test examples.

        Args:
            hold_out: the settings of the test set.
            client: the client's id.
            x: the inputs.
            y: the labels.
            sources: each row's source, if the rows have any. All rows of a source get the same side.
            first_x: if the task has grown, the inputs as its first version encoded them. They decide the draws, so that
                a new column moves no row.
            later: the rows of the last sources of ordered data, which are tested unless they have trained.
            quick_draws: the setting of the task's `Columns`.
        """
        if later is not None and hold_out.last and not later.any():
            later = None
        if later is not None and not (isinstance(hold_out, ImportHoldOut) and len(self.known)):
            return later
        if not isinstance(hold_out, ImportHoldOut):
            return hold_out.mark_tests(client, x if first_x is None else first_x, sources)
        if sources is not None and not len(self.known):
            return self.choose_sources(hold_out, client, sources, np.full(len(x), UNKNOWN), y)
        # New identifiers forget the other clients' rows, which must not influence this one's.
        if hold_out.is_apart:
            self._identifier = RowIdentifier(client)
            self._first_identifier = RowIdentifier(client)
        total = self._estimate_total(hold_out, len(x))
        # `rows.inputs` are the hashes of the inputs, and so are `rows.keys`, unless an input is too common to be a
        # copy. Such rows are numbered, each with its own key, and `rows.repeats` counts the equal ones before it.
        rows = self._identifier.identify(x, y, total)
        first = rows if first_x is None else self._first_identifier.identify(first_x, y, total)
        # With an `owner`, only that client's earlier examples are looked up. Clients that Edgetrain has made up get
        # none, because rows move between them from import to import.
        owner = client if hold_out.is_apart and self.pooled is None else None
        earlier = self.known.find(rows.keys, owner=owner)["side"]
        if len(self.known):
            # Rows that are not known by their keys are looked up again by their inputs, as earlier columns encoded
            # them. Numbered rows that repeat an equal one are left out of this.
            missed = np.flatnonzero((earlier == UNKNOWN) & (rows.repeats == 0))
            inputs = np.array([self._recoded.get(key, key) for key in rows.inputs[missed].tolist()], np.uint64)
            # If that encoding is the first version's, the row's key of that version is used. It differs from the hash
            # of the inputs if the row was numbered then.
            if first_x is not None:
                inputs = np.where(inputs == first.inputs[missed], first.keys[missed], inputs)
            earlier[missed] = self.known.find(inputs, owner=owner)["side"]
        if first_x is not None:
            earlier = np.where(earlier == UNKNOWN, self.known.find(first.keys, owner=owner)["side"], earlier)
        if sources is not None and later is not None:
            # A log that grows trains on its earlier test rows. An input that recurs may be a new reading.
            has_trained = (earlier < TEST) & later
            if has_trained.any():
                has_trained &= ~np.isin(rows.inputs, rows.inputs[~later])
            is_new = later & ~np.isin(sources, sources[has_trained])
            if is_new.any() or not later.any():
                return np.asarray(is_new)
        if sources is not None:
            return self.choose_sources(hold_out, client, sources, earlier, y)
        draws = first.draw(x if first_x is None else first_x, hold_out.seed, is_quick=quick_draws)
        if first_x is None:
            return self.choose(hold_out, client, rows.keys, draws, earlier)
        # Rows that are copies under the present columns all take the draw of the first of them.
        _, originals, copies = np.unique(rows.keys, return_index=True, return_inverse=True)
        return self.choose(hold_out, client, rows.keys, draws[originals[copies]], earlier)

    def choose_sources(
        self, hold_out: ImportHoldOut, client: str, sources: Sources, earlier: Array, y: Array | None = None
    ) -> Mask:
        """Return which of a client's examples are test examples: those of whole sources. That may be all or none.

        An earlier test example stays one even if its source trains, and `new_sources.py` then leaves it out.

        Args:
            hold_out: the settings of the test set.
            client: the client's id.
            sources: each example's source.
            earlier: each example's side in earlier imports, or `UNKNOWN`.
            y: the labels. If they are classes, each class gets sources on both sides.
        """
        if hold_out.last or not hold_out.share or not len(sources):
            return hold_out.rows(client, len(sources))
        owner = client if hold_out.is_apart and self.pooled is None else None
        lowest = np.minimum(earlier, self.known.find(sources.view(np.uint64), owner=owner)["side"])
        classes = y if y is not None and y.ndim == 1 and y.dtype.kind in "iu" else None
        return np.asarray(self._sources.choose(hold_out, sources, lowest, classes) | (earlier == TEST))

    def choose(self, hold_out: ImportHoldOut, client: str, keys: Keys, draws: Array, earlier: Array) -> Mask:
        """Return which of a client's examples are test examples.

        Args:
            hold_out: the settings of the test set.
            client: the client's id.
            keys: each example's key. Copies have the same key and the same draw.
            draws: each example's number from 0 to 1.
            earlier: each example's side in earlier imports, or `UNKNOWN`.
        """
        self._keys.append(keys)
        # The last examples are chosen by position, and in the other two cases there is nothing to choose.
        if hold_out.last or not hold_out.share or not len(keys):
            return hold_out.rows(client, len(keys))
        total = self._estimate_total(hold_out, len(keys))
        # An example is free if neither an earlier import nor another client has decided its side. `earlier < TEST`
        # below means training or validation, and `earlier >= TEST` test or unknown.
        is_free = earlier == UNKNOWN
        # Small data may get a larger share than `hold_out.share`.
        share = hold_out.choose_share(total)
        tested = np.where(is_free, draws < share, earlier == TEST)
        # An earlier import may have tested on this whole client. Now it has to train, so the draws divide it.
        if tested.all():
            tested = draws < share
        if not is_free.all():
            # Copies follow a known example. If the known ones disagree, training and validation win over the test.
            tested = np.isin(keys, keys[tested & ~is_free]) | tested
            tested &= ~np.isin(keys, keys[earlier < TEST])
        # A copy of a previous client's example follows that one, unless it was for training or validation before.
        rising = np.sort(keys)
        copies = np.flatnonzero(is_among(keys, rising[self._decided.find(rising)[0]]) & (earlier >= TEST))
        tested[copies] = self._decided.find(keys[copies])[1]
        is_free[copies] = False
        distinct_keys = 1 + np.count_nonzero(np.diff(rising))
        # This is the expected size of the whole test set without copies, estimated from this client's share of them.
        is_tiny = share * total * distinct_keys / len(keys) < MIN_EXPECTED
        # All examples are copies of one, so keeping them together would leave a side empty. They are divided by
        # position, and the import counts the copies.
        if is_tiny and distinct_keys == 1:
            return hold_out.rows(client, len(keys))
        # Neither side may stay empty: the lowest draw becomes a test example, or the highest a training example. The
        # first is only for tiny data, and only if no example of this client had a side before.
        if is_tiny and not tested.any() and is_free.any() and (earlier == UNKNOWN).all():
            tested = draws == draws[is_free].min()
        if tested.all():
            tested = draws < draws.max()
        if not hold_out.is_apart:
            # No client's share exceeds this maximum. So every client would give a higher draw to training, and those
            # keys need not be remembered.
            is_disputable = tested | (draws < max(share, MAX_OF_A_CLIENT)) | is_tiny
            self._decided.add(keys[is_disputable], tested[is_disputable])
        return tested

    def describe_copies(self, recurring: Keys | None = None) -> list[str]:
        """Return a note about the copies among all examples so far, if there are any.

        `recurring` has the hashes of inputs that a table has at different times. Those are new readings, and no copies.
        """
        keys = np.sort(np.concatenate([np.empty(0, np.uint64), *self._keys]))
        if recurring is not None:
            keys = keys[~is_among(keys, np.sort(recurring))]
        copies = np.count_nonzero(keys[1:] == keys[:-1])
        if copies:
            return [f"Copies of other examples, each kept with its original in training or test: {copies:,}"]
        return []

    def _estimate_total(self, hold_out: ImportHoldOut, count: int) -> int:
        """Return the number of all clients' examples. Unless it is known, each is assumed to have `count`."""
        return count * hold_out.clients if self.pooled is None else self.pooled
