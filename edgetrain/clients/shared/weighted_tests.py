"""Prepare an owner's test examples with sample weights, so that shared results show nobody's own weight (ADR 69).

A weighted count of one person would be that person's weight, and a weighted mean could be one heavy person's result.
So before an owner measures a model for others, every weight is made that of at least `min_group` people.
"""

from dataclasses import replace

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.contracts import SAMPLE_WEIGHT, SOURCES
from edgetrain.datasets.one_client import ClientExamples


def drop_weightless_tests(examples: ClientExamples) -> ClientExamples:
    """Leave out the test examples with the weight 0. They count nowhere, and so hide nobody in a group."""
    weights = examples.test_y.get(SAMPLE_WEIGHT)
    if weights is None or weights.all():
        return examples
    return examples.select_tests(weights.reshape(len(weights), -1).any(1))


def pool_test_weights(examples: ClientExamples, min_group: int) -> ClientExamples:
    """Return the examples with test weights that `min_group` people share, if there are that many."""
    weights = examples.test_y.get(SAMPLE_WEIGHT)
    if weights is None or not len(weights) or min_group == 1:
        return examples
    # A source may be a person. If there are too few of them, `min_group` can only count examples.
    groupings = (examples.test_persons, examples.test_y.get(SOURCES))
    enough = (one for one in groupings if one is not None and len(np.unique(one)) >= min_group)
    people = next(enough, np.arange(len(weights))).repeat(weights[0].size).reshape(weights.shape)
    pooled = weights.copy()
    is_counted = weights > 0
    pooled[is_counted] = _pool(weights[is_counted], people[is_counted], min_group)
    return replace(examples, test_y={**examples.test_y, SAMPLE_WEIGHT: pooled})


def _pool(weights: Array, people: Array, min_group: int) -> Array:
    """Keep the weights that enough people have, and replace each of the others by the mean of similar ones."""
    values, codes = np.unique(weights, return_inverse=True)
    is_common = np.bincount(np.unique(np.column_stack([codes, people]), axis=0)[:, 0]) >= min_group
    rare = np.flatnonzero(~is_common[codes])
    rare = rare[np.argsort(weights[rare], kind="stable")]
    ends = []
    group = set[int]()
    for end, person in enumerate(people[rare].tolist(), 1):
        group.add(person)
        if len(group) == min_group:
            ends.append(end)
            group.clear()
    pooled = weights.copy()
    if not ends and is_common.any():  # these people are too few for a group of their own
        common = values[is_common]
        pooled[rare] = common[np.abs(weights[rare, None] - common).argmin(1)]
        return pooled
    # The last group also takes the people who are left over.
    for rows in np.split(rare, ends[:-1]):
        pooled[rows] = weights[rows].mean(dtype=np.float64)
    return pooled
