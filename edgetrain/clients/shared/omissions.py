"""Decide what an owner tells about the examples that it has left out.

The names of classes, files and cells never leave.
"""

from edgetrain.contracts import RoundTerms, TaskPolicy
from edgetrain.contracts.omissions import Omissions
from edgetrain.datasets.one_client import ClientExamples
from edgetrain.federated.sums.omissions import hide_small_omissions


def count_omissions(examples: ClientExamples, terms: RoundTerms, allowed: TaskPolicy) -> Omissions | None:
    """Return the counts of omitted examples that may be sent with a tally, or None if they must stay unknown.

    They stay unknown in a private run, because no epsilon covers them, and with a column of persons, because all
    omitted rows may be one person's. A trainer that reads the files itself provides no counts.
    """
    counts = examples.counts
    is_private = terms.privacy is not None or terms.settings.example_privacy is not None
    # An owner with `declared_examples` hides its true number of examples, which `used` would reveal.
    if counts is None or is_private or allowed.declared_examples is not None or allowed.read.person_column is not None:
        return None
    whole = Omissions(
        owners=1,
        used=counts.used,
        other_classes=counts.other.total(),
        unlabelled=counts.unlabelled,
        unreadable=counts.unreadable,
        unknown_categories=counts.unknown_categories,
        beyond_cap=max(0, len(examples.x) - terms.max_examples),
        # The test examples of classes that the task lacks. They count as wrong answers.
        wrong=counts.estimate_other_tests(len(examples.test_x)),
        # Classes with too few examples are not counted. The call below sets this to 0 if `other_classes` is hidden.
        lacking_classes=max(1, sum(count >= allowed.min_group for count in counts.other.values())),
    )
    return hide_small_omissions(whole, allowed.min_group)
