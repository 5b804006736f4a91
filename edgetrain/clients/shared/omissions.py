"""Decide what a site or a device, an *owner* of data, reports about the examples that it has left out.

These *omissions* are, for example, rows without a label or of a class that the task lacks. Only their counts are sent,
together with the tally of the owner's test set. The names of classes and files, and the values of cells, never are.
"""

from edgetrain.contracts import RoundTerms, TaskPolicy
from edgetrain.contracts.omissions import Omissions
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.federated.sums.omissions import hide_small_omissions


def count_omissions(examples: ClientExamples, terms: RoundTerms, allowed: TaskPolicy) -> Omissions | None:
    """Return the counts of omitted examples that may be sent with a tally, or None if they must stay unknown.

    They stay unknown in a private run, because no epsilon covers them, and with a column of persons, because all
    omitted rows may be one person's. A task's own training code that reads the files itself provides no counts.

    `terms` are the round's settings, and `allowed` is the owner's policy for the task. Counts below its `min_group` are
    set to 0.
    """
    counts = examples.counts
    is_private = terms.privacy is not None or terms.settings.example_privacy is not None
    # An owner with `declared_examples` hides its true number of examples, which `used` would reveal.
    if counts is None or is_private or allowed.declared_examples is not None or allowed.read.named_persons is not None:
        return None
    whole = Omissions(
        owners=1,
        used=counts.used,
        # `other` is a `Counter` of the examples of each class that the task lacks.
        other_classes=counts.other.total(),
        unlabelled=counts.unlabelled,
        unreadable=counts.unreadable,
        unknown_categories=counts.unknown_categories,
        # The training examples above the most that a client may use in this round.
        beyond_cap=max(0, len(examples.x) - terms.max_examples),
        # The test examples of classes that the task lacks. They count as wrong answers.
        wrong=counts.estimate_other_tests(len(examples.test_x)),
        # Classes with too few examples are not counted, but any omitted examples have at least one class. The call
        # below sets this to 0 if `other_classes` is 0 or hidden.
        lacking_classes=max(1, sum(count >= allowed.min_group for count in counts.other.values())),
    )
    return hide_small_omissions(whole, allowed.min_group)
