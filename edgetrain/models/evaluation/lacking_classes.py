"""Name the classes that a model's training or test examples lack."""

from collections.abc import Collection, Sequence
from typing import cast

from edgetrain.common.text.names import listed
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.results import ResultsT, add_caveats


def name_lacking_classes(results: ResultsT, labels: Sequence[str], untrained: Collection[str] = ()) -> ResultsT:
    """Return the results with caveats about classes that have no test examples, or no training examples.

    `labels` are all classes of the task, and `untrained` are those without training examples.
    """
    if " " in labels:  # an alphabet, of which no text has every character
        return results
    tested = results.list_tested_classes()
    if not tested or not tested <= {*labels}:  # no counts are known, or a trainer has other classes
        return results
    caveats = []
    if untested := [name for name in labels if name not in tested]:
        caveats.append(
            f"The test set lacks {len(untested):,} of the {len(labels):,} classes ({listed(untested)}), "
            "so the figures say nothing about these: test on examples or clients that have them."
        )
    if untrained:
        caveats.append(f"No training example has {listed([*untrained])}, so the model could not learn that: add some.")
    if isinstance(results, Assessment):
        # `untrained` keeps only the classes that are also tested, for the verdict's advice.
        missed = tuple(name for name in untrained if name in tested)
        results = cast("ResultsT", results.model_copy(update={"untrained": missed}))
    return add_caveats(results, caveats)


def describe_unanswered(version: int | None, classes: Sequence[str]) -> tuple[str, ...]:
    """Return the caveat about `classes` on which a version was measured although it lacks them."""
    who = "The model" if version is None else f"Version {version}"
    return (f"{who} cannot answer {listed(classes)}, so such examples count as wrong for it.",) if classes else ()
