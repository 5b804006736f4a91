"""The record of how well a detector finds objects at its score threshold.

`BoxCounts` count its boxes. `Findings` are those counts and the AP50 for one set of images.
`Quality` is the whole record: the threshold, and the findings on the test and the training images.
`SeenPicture` is one image of a report, with its boxes.
The JSON schemas promise these names, and `pictures` for images.
"""

from typing import Annotated, Literal, Self

from pydantic import BeforeValidator, Field

from edgetrain.contracts.assessment import ByClient, Caveats, ClientResults, IsWeighted, TestedBy
from edgetrain.contracts.base import Contract, optional
from edgetrain.contracts.omissions import Omissions
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.migrations.records.manifests import read_unmeasured

#: Where a score threshold comes from: these images, the base version, the default (`nothing`),
#: or the evaluated `version` itself.
ChosenOn = Literal["validation", "test", "base", "nothing", "version"]
#: Why a model was not measured on its training images.
Unmeasured = Literal["remote", "private"]


class BoxCounts(Contract):
    """The number of objects, and of the `right` and the `wrong` boxes at a threshold.

    A right box has its object's class, and overlaps it by at least one half.
    """

    objects: int = Field(ge=0)
    right: int = Field(ge=0)
    wrong: int = Field(ge=0)

    @property
    def found_share(self) -> float | None:
        """Return the recall, or None if there are no objects."""
        return self.right / self.objects if self.objects else None

    @property
    def wrong_share(self) -> float | None:
        """Return one minus the precision, or None if there are no boxes."""
        return self.wrong / (self.right + self.wrong) if self.right + self.wrong else None

    @property
    def f1(self) -> float:
        """Return the F1 score."""
        # F1 is twice the right boxes, divided by the objects plus all boxes.
        return 2 * self.right / max(1, self.objects + self.right + self.wrong)


class Findings(BoxCounts):
    """A detector's results on some images."""

    pictures: int = Field(ge=0)
    effective_examples: float | None = optional(
        "How many independent images these are worth, if they have sources or weights.", ge=0
    )
    ap50: float
    clients: int | None = optional("The number of whole clients that were tested. These are then the sources.")
    sources: int | None = optional("The number of the images' sources.")
    is_weighted: IsWeighted = False
    interval: tuple[float, float] | None = optional(
        "The range that has the true AP50 with 95 % confidence, over the sources."
    )
    classes: dict[str, BoxCounts] = Field(
        default_factory=dict,
        description="The counts of each class that has objects or boxes. A version's lineage leaves them out.",
    )
    by_client: ByClient = None


class Quality(Contract):
    """A detector's results at its score threshold."""

    task: str
    model: str
    min_score: float = Field(description="The score threshold.")
    chosen_on: ChosenOn = Field(
        description=(
            "The images on which the threshold was chosen; `base`: it is the base version's; `nothing`: "
            "it is the default."
        )
    )
    test: Findings
    tested_by: TestedBy = "cloud"
    source_kind: str | None = optional("What the test's sources are, such as `values of patient_id`.")
    training: Findings | None = optional("The results on a sample of the training images, as they are.")
    unmeasured: Annotated[Unmeasured | None, BeforeValidator(read_unmeasured)] = optional(
        "Why there is no `training`: the images are on devices or at sites, or the run is private. "
        "Missing if that is unknown."
    )
    caveats: Caveats = ()
    omissions: Omissions | None = optional("What sites or devices have left out. Missing if that is unknown.")

    @property
    def classes(self) -> dict[str, BoxCounts]:
        """Return the counts of each class on the test images."""
        return self.test.classes

    @property
    def by_client(self) -> ClientResults | None:
        """Return the results by client, if they are known."""
        return self.test.by_client

    def list_tested_classes(self) -> set[str]:
        """Return the classes that have objects in the test images."""
        return {name for name, counts in self.classes.items() if counts.objects}

    def with_client_results(self, by_client: ClientResults | None) -> Self:
        """Return a copy with these results by client, unless it has some."""
        test = self.test.model_copy(update={"by_client": self.by_client or by_client})
        return self.model_copy(update={"test": test})

    def shortened(self) -> Self:
        """Return the copy for a version's lineage: without the classes, which may be many, and single examples."""
        test = self.test.model_copy(update={"classes": {}})
        training = self.training and self.training.model_copy(update={"classes": {}})
        return drop_examples(self.model_copy(update={"test": test, "training": training}))


class SeenPicture(Contract):
    """An image with its true and its detected objects, as rows [class, score, xmin, ymin, xmax, ymax].

    True objects have the score 1. The `missed` objects and the `wrong` boxes are missing if they were not counted.
    """

    row: int = Field(ge=0)
    truths: tuple[tuple[float, ...], ...]
    found: tuple[tuple[float, ...], ...]
    missed: int | None = optional()
    wrong: int | None = optional()
