"""What was measured of a model of any kind: a detector has a `Quality`, and any other model an `Assessment`.

`edgetrain.contracts.verdicts` has the same in words.
"""

from collections.abc import Sequence
from typing import Annotated, Literal, TypeVar, cast

from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.base import Contract
from edgetrain.contracts.quality import Findings, Quality, SeenPicture
from edgetrain.contracts.single_examples import SINGLE_EXAMPLES

#: The results of a model of any kind. Both classes have `tested_by`, `caveats`, `classes`, `by_client`,
#: and the methods `list_tested_classes`, `with_client_results` and `shortened`.
ModelResults = Quality | Assessment
#: Either of them, for a function that returns the same class as it gets.
ResultsT = TypeVar("ResultsT", bound=ModelResults)


def add_caveats[ResultsT: ModelResults](results: ResultsT, caveats: Sequence[str]) -> ResultsT:
    """Return a model's results with more caveats, each once."""
    return cast("ResultsT", results.model_copy(update={"caveats": tuple(dict.fromkeys((*results.caveats, *caveats)))}))


def add_source_kind[ResultsT: ModelResults](results: ResultsT, kind: str | None) -> ResultsT:
    """Return a model's results on an imported test set with what its sources are (`DataIndex.source_kind`)."""
    counts = results.test if isinstance(results, Quality) else results
    # Whole test clients and a forecast's periods take the place of the import's sources.
    if not counts.sources or counts.clients or (isinstance(counts, Assessment) and counts.are_periods):
        return results
    return cast("ResultsT", results.model_copy(update={"source_kind": kind}))


def find_effective(results: ModelResults | Findings | None) -> float | None:
    """Return how many independent examples a test is worth, or None if its examples have no sources or weights."""
    counts = results.test if isinstance(results, Quality) else results
    return None if counts is None else counts.effective_examples


#: The sample of a data set that has the images of a report.
ShownPart = Literal["validation", "test"]


class RunQuality(Contract):
    """`quality.json`: the results of a run's published model, and a detector's worst images if they may be shown."""

    quality: ModelResults
    pictures: Annotated[tuple[SeenPicture, ...], SINGLE_EXAMPLES] = ()
    images_of: ShownPart = "test"
