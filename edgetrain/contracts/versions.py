"""The records of a published version: its manifest, who may download it, and whether it is live.

A manifest's `lineage` is a free dictionary of facts about the version's origin, such as its run. New facts go there,
because devices of earlier releases refuse a manifest with a field that they do not know.

A *trainer* is a task's own training code. A *simulation* is a run on the user's machine, whose result can be imported
as a version.
"""

from typing import Any, Final, Literal

from pydantic import Field

from edgetrain import keys
from edgetrain.contracts.base import Contract, FileEntry, Identifier, Sha256
from edgetrain.contracts.detectors import TRAINER_MIN_SCORE
from edgetrain.contracts.metrics import CLIENT_MEANS

#: The entries in the lineage of an imported simulation: its id, and the epsilons that it has stated.
SIMULATION: Final = "simulation"
SIMULATED_PRIVACY: Final = "simulated_privacy"
#: This entry of such a lineage says that the deployment has the hashes of the examples of its `dataset_id`.
HAS_EXAMPLE_HASHES: Final = "has_example_hashes"


class GoldenTest(Contract):
    """The expected detections in a test image among a version's files, with which devices test it before use.

    Rows [class, score, xmin, ymin, xmax, ymax]. A score may be off by `score_tolerance`, an edge by `box_tolerance`:
    machines round differently.
    """

    # The name of the test image's file.
    picture: str
    detections: tuple[tuple[int, float, float, float, float, float], ...] = Field(min_length=1)
    score_tolerance: float = Field(default=0.05, ge=0, le=1)
    box_tolerance: float = Field(default=0.03, ge=0, le=1)


class Manifest(Contract):
    """A published version: its files, its metrics and its origin."""

    format: Literal[1] = 1
    task: Identifier
    version: int = Field(ge=1)
    created_at: str
    files: tuple[FileEntry, ...]
    metrics: dict[str, float]
    lineage: dict[str, Any]
    #: The self-test for devices.
    #: Only pretrained detectors have one, and those that earlier releases have trained centrally.
    golden: GoldenTest | None = None

    @property
    def has_trainer(self) -> bool:
        """Return whether the version was trained by a task's own code."""
        return any(file.name == keys.TRAINER_FILE for file in self.files)

    @property
    def trainer_min_score(self) -> float | None:
        """Return the score threshold, if the version is a trainer's detector."""
        # Such a detector has no `detector.json`, in which others have the score from which a detection counts.
        score = self.lineage.get(TRAINER_MIN_SCORE)
        return score if isinstance(score, float) else None

    @property
    def client_means(self) -> tuple[str, ...]:
        """Return the metrics that are means of the clients' values.

        If an earlier manifest lists none, all of a trainer's are.
        """
        # These metrics are averages of what each client has computed, and not measurements on all examples together.
        # Manifests of earlier releases lack the entry.
        return tuple(self.lineage.get(CLIENT_MEANS, self.metrics if self.has_trainer else ()))


class VersionAccess(Contract):
    """`access.json`: an operator's decision whether everybody who can sign in may download a version."""

    is_open: bool
    decided_at: str


class ServedPointer(Contract):
    """`served.json`: the version of a task that its endpoint serves, as it was promoted (docs/adr/0008)."""

    task: Identifier
    version: int = Field(ge=1)
    #: The checksum of the version's manifest, which contains the checksum of every file.
    manifest_sha256: Sha256
    promoted_at: str
