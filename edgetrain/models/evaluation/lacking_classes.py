"""Write caveats about classes that a model's training examples, its test examples or the model itself lack.

A *caveat* is a sentence that is stored with a model's results, and says why its figures may not hold. The results are a
detector's `Quality`, or any other model's `Assessment`. The server adds these caveats when it measures the model of a
run or a central training, and `evaluations.py` adds them to an evaluation.
"""

from collections.abc import Collection, Sequence
from typing import cast

from edgetrain.common.text.names import listed
from edgetrain.contracts.assessment import Assessment
from edgetrain.contracts.results import ResultsT, add_caveats


def name_lacking_classes(results: ResultsT, labels: Sequence[str], untrained: Collection[str] = ()) -> ResultsT:
    """Return the results with caveats about classes that have no test examples, or no training examples.

    `labels` are all classes of the task, and `untrained` are those without training examples.
    """
    # If the space is a class, the classes are an alphabet. No text has every character, so that is worth no caveat.
    if " " in labels:
        return results
    tested = results.list_tested_classes()
    # Either the results have no counts by class, or a task's own trainer has reported other classes than `labels`.
    if not tested or not tested <= {*labels}:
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
    """Return the caveat about `classes` that a model was measured on although it lacks them, or an empty tuple.

    `version` is the model's number, or None if the sentence is not to name one.
    """
    who = "The model" if version is None else f"Version {version}"
    return (f"{who} cannot answer {listed(classes)}, so such examples count as wrong for it.",) if classes else ()
