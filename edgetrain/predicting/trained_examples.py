"""Leave out of an evaluation on files the examples on which a version, or one that it continues, has trained (ADR 61).

The *sides* of a data set say, by a hash of each example and source, whether it was for training
(`importing/stored_sides.py`). A hash is *telling* if an equal input indicates a copy. That is not so in data with few
possible inputs, where equal rows occur by chance. This depends on the size of the data set.

A user who names files vouches for them as far as they cannot be checked, and the verdict then says so.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Self

import numpy as np
from botocore.exceptions import ClientError

from edgetrain import keys, limits
from edgetrain.common.text.option_words import option
from edgetrain.contracts import DataIndex, Manifest
from edgetrain.contracts.datasets import EQUAL_BY_CHANCE, are_enough, describe_new_examples
from edgetrain.datasets.holdout.image_sides import identify_file
from edgetrain.datasets.holdout.known_sides import NOTHING_KNOWN, KnownSides
from edgetrain.datasets.holdout.overlap import MIN_CAVEAT_SHARE, are_by_chance, list_telling_keys
from edgetrain.datasets.holdout.sources import Sources
from edgetrain.datasets.sources import ClientPart
from edgetrain.errors import UsageError
from edgetrain.exporting.example_hashes import ExampleHashes
from edgetrain.exporting.saved_files import BUCKET
from edgetrain.importing.stored_sides import collect_sides, count_examples, find_dataset, find_sides, find_trained
from edgetrain.importing.trained_tests import tests_later
from edgetrain.server.validation.new_tests import list_ancestors
from edgetrain.storage.base import ObjectStore, parse_record
from edgetrain.storage.failures import code_of
from edgetrain.storage.folder import FolderStore
from edgetrain.tasks.example_identity import Mask

#: Larger training data are not downloaded for this check.
MAX_BYTES: Final = 2048 * limits.MIB
UNCHECKED: Final = "This holds only if the model was not trained on these files, which could not be checked."


@dataclass
class TrainedExamples:
    """What a version has trained on, for one evaluation.

    Attributes:
        known: The sides of the data sets that could be read.
        indexes: Those data sets.
        is_complete: Whether the version has learned from no others.
        left_out: The examples that `select_new` has left out. Before, those that a compared version knows.
        is_checked: Whether `select_new` could have recognised every trained example.
    """

    known: KnownSides = NOTHING_KNOWN
    indexes: Sequence[DataIndex] = ()
    is_complete: bool = False
    left_out: Mask = field(default_factory=lambda: np.zeros(0, np.bool_))
    is_checked: bool = False

    @classmethod
    def read(cls, data: ObjectStore, models: ObjectStore, version: Manifest) -> Self:
        """Read them from the buckets of a deployment or a simulation, as far as that is allowed."""
        try:
            return cls._read_sides(data, [version, *list_ancestors(version, models.get)], version.task)
        except ClientError as error:
            if code_of(error) not in ("AccessDenied", "403"):
                raise
            return cls()

    @classmethod
    def read_saved(cls, folder: Path, version: Path) -> Self:
        """Read those of a saved simulation: from the hashes beside its folder, or from the buckets in it.

        `version` is the folder with the version's files.
        """
        if (hashes := ExampleHashes.find(folder)) is not None:
            known = NOTHING_KNOWN.merge(collect_sides(hashes.parts, is_trained=True))
            return cls(known, [hashes.index], is_complete=True)
        data = folder / "data"
        models = folder / BUCKET
        manifest = version / keys.MANIFEST_FILE
        if not (data.is_dir() and models.is_dir() and manifest.is_file()):
            return cls()
        return cls.read(
            FolderStore(data), FolderStore(models), parse_record(manifest.read_bytes(), manifest.name, Manifest)
        )

    @classmethod
    def _read_sides(cls, data: ObjectStore, versions: Sequence[Manifest | None], task: str) -> Self:
        known = NOTHING_KNOWN
        indexes = []
        # Examples at sites were never imported, so they have no sides.
        is_complete = not any(one and one.lineage.sites for one in versions)
        for dataset_id in {None if one is None else one.lineage.dataset_id for one in versions}:
            index = None if dataset_id is None else find_dataset(data, task, dataset_id)
            if (
                index is None
                or not _is_small(index)
                or (sides := find_sides(data, index, known, is_trained=True)) is None
            ):
                is_complete = False
                continue
            # After an erasure, a successor stands for the data set, and lacks examples that the version knows.
            is_complete &= index.dataset_id == dataset_id and not index.erased
            known = known.merge(sides)
            indexes.append(index)
        return cls(known, indexes, is_complete)

    def select_new(self, parts: Sequence[ClientPart]) -> Mask:
        """Return which examples of the parts count, in their order.

        Raises:
            UsageError: too few are new.
        """
        found = [self._find_examples(part) for part in parts]
        self.is_checked = self.is_complete and all(one is not None for one in found)
        trained = np.concatenate(
            [np.zeros(len(part.y), np.bool_) if one is None else one for part, one in zip(parts, found, strict=True)]
        )
        chance = min((index.source.get(EQUAL_BY_CHANCE, 0) for index in self.indexes), default=0)
        if are_by_chance(trained, chance):
            self.is_checked &= bool(trained.mean() < MIN_CAVEAT_SHARE)
            trained = np.zeros_like(trained)
        remedy = "measure it on new files"
        # A model that was tested on later examples is meant for the sources that it knows.
        if parts[0].sources is not None and not any(map(tests_later, self.indexes)):
            sources = np.concatenate([part.sources for part in parts if part.sources is not None])
            if are_enough(int((~trained).sum()), len(trained)):
                remedy += f", or give {option('sources', 'none')} if it is meant for the sources that it knows"
            trained = self._spread_over_sources(trained, sources, are_rows=len(parts[0].x.shape) == 2)
        # Versions that cut other examples from the files cannot be measured on the same ones.
        self.left_out = trained | self.left_out if len(self.left_out) == len(trained) else trained
        if not are_enough(int((~self.left_out).sum()), len(trained)):
            raise UsageError(
                f"no figure can be stated, because a measured version has trained on {self.left_out.sum():,} of these "
                f"{len(trained):,} examples, or on their sources: {remedy}"
            )
        return ~self.left_out

    def _spread_over_sources(self, trained: Mask, sources: Sources, *, are_rows: bool) -> Mask:
        """Return which examples have a source that was trained on, given which were `trained` themselves."""
        places = np.unique(sources, return_inverse=True)[1]
        shares = (np.bincount(places, trained) / np.bincount(places))[places]
        # A new person's row may equal another's by chance. If the keys of the trained sources are known, these decide.
        has_keys = (self.known.entries["source"] != self.known.entries["key"]).any()
        is_shown = shares > (1 / 2 if are_rows and has_keys else 0)
        return np.asarray(trained | is_shown | self.known.find(sources.view(np.uint64))["trained"])

    def describe(self) -> list[str]:
        """Return the line that says how many examples count, if `select_new` has left out any."""
        return [describe_new_examples(int((~self.left_out).sum()), len(self.left_out))] if self.left_out.any() else []

    def _find_examples(self, part: ClientPart) -> Mask | None:
        """Return which examples of a part were trained on, or None if they cannot be recognised."""
        if not len(self.known):
            return None
        if part.pictures:
            # Images are recognised by their files, and not by their encoded pixels.
            found, fingerprints = zip(*(identify_file(image.read()) for image in part.pictures), strict=True)
            return np.asarray(self.known.find(np.array(found, np.uint64), fingerprints)["trained"])
        x = part.x[:]
        examples = max(map(count_examples, self.indexes))
        may_recur = any(index.has_recurring_inputs for index in self.indexes)
        return (
            find_trained(self.known, x, examples) if len(list_telling_keys(x, examples, may_recur=may_recur)) else None
        )


def _is_small(index: DataIndex) -> bool:
    """Return whether a data set is small enough to be read. Of a deleted one, only the sides are read."""
    # The bytes of all examples are estimated by those of the test set, with the division multiplied out.
    return index.deleted_at is not None or index.test.size * count_examples(index) <= MAX_BYTES * index.test_examples
