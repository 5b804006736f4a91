"""Count the examples of an evaluation on which the measured version was trained.

A model looks better than it is on such examples. The *sides* of a data set say, by a hash of each example, whether it
was for training or for testing (`sdk/data/stored_sides.py`). The evaluation's examples are looked up in them.

A `ClientPart` has one client's examples of the evaluation: inputs `x`, labels `y`, and `pictures` if they are image
files. A hash is *telling* if an equal input indicates a copy. That is not so in data with few possible inputs, where
equal rows occur by chance. This depends on the size of the data set, which is why `len(known)` is passed.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np
from botocore.exceptions import ClientError

from edgetrain import keys, limits
from edgetrain.contracts import DataIndex, Manifest
from edgetrain.datasets.holdout.image_sides import identify_file
from edgetrain.datasets.holdout.known_sides import KnownSides
from edgetrain.datasets.holdout.overlap import list_telling_keys
from edgetrain.datasets.sources import ClientPart
from edgetrain.sdk.data.stored_sides import count_examples, find_dataset, find_sides, find_trained
from edgetrain.storage.base import ObjectStore, find_record
from edgetrain.storage.failures import code_of

#: Larger training data are not downloaded for this count.
MAX_BYTES: Final = 2048 * limits.MIB
UNCHECKED: Final = "This holds only if the model was not trained on these files, which could not be checked."


@dataclass(frozen=True)
class TrainingData:
    """The buckets of the deployment or the simulation that has trained a version."""

    data: ObjectStore
    models: ObjectStore

    def describe_overlap(self, version: Manifest, parts: Sequence[ClientPart]) -> list[str] | None:
        """Return a caveat if a version, or one that it continues, was trained on some of these examples.

        The list is empty if it certainly was not, and the result is None if that cannot be known.
        """
        try:
            known, is_complete = self._read_sides(version)
        except ClientError as error:
            if code_of(error) not in ("AccessDenied", "403"):
                raise
            return None
        if trained := sum(_count_trained(known, part) for part in parts if len(known)):
            return [
                f"Version {version.version} was trained on {trained:,} of these {sum(len(part.y) for part in parts):,} "
                "examples, so it looks better than it is: measure it on new files."
            ]
        # Finding no match proves something only if each part has examples that could have been recognised: image files,
        # or inputs that are distinctive enough.
        are_telling = (part.pictures or len(list_telling_keys(part.x[:], len(known))) for part in parts)
        return [] if is_complete and all(are_telling) else None

    def _read_sides(self, version: Manifest) -> tuple[KnownSides, bool]:
        """Return the sides of the imported examples behind a version, and whether it has learned from no others."""
        # The chain of base versions. It ends in None if a manifest is missing, and then the result is not complete.
        versions: list[Manifest | None] = [version]
        while versions[-1] is not None and (base := versions[-1].lineage.get("base_version")) is not None:
            versions.append(find_record(self.models, keys.model_file(version.task, base, keys.MANIFEST_FILE), Manifest))
        known = KnownSides()
        # Examples at sites were never imported, so they have no sides.
        is_complete = not any(one and "sites" in one.lineage for one in versions)
        for dataset_id in {None if one is None else one.lineage.get("dataset_id") for one in versions}:
            index = None if dataset_id is None else find_dataset(self.data, version.task, dataset_id)
            sides = None
            if index is not None and _can_be_searched(index):
                # `is_trained` marks the training side as trained on. `known` spares reading image files again.
                sides = find_sides(self.data, index, known, is_trained=True)
                # After an erasure, a successor stands for the data set, and lacks examples on which the version was
                # trained.
                is_complete &= index.dataset_id == dataset_id and not index.erased
            if sides is None:
                is_complete = False
            else:
                known = known.merge(sides)
        return known, is_complete


def _can_be_searched(index: DataIndex) -> bool:
    """Return whether a data set is small enough to be read, and its examples can be recognised by their inputs."""
    # The bytes of all examples are estimated by those of the test set, with the division multiplied out.
    is_small = index.test.size * count_examples(index) <= MAX_BYTES * index.test_examples
    # Inputs recur in data such as those of forecasts, where equal inputs at different times are not copies.
    return is_small and not index.has_recurring_inputs


def _count_trained(known: KnownSides, part: ClientPart) -> int:
    if not part.pictures:
        return int(find_trained(known, part.x[:], len(known)).sum())
    # Images are recognised by their files, and not by their encoded pixels.
    found, fingerprints = zip(*(identify_file(image.read()) for image in part.pictures), strict=True)
    return int(known.find(np.array(found, np.uint64), fingerprints)["trained"].sum())
