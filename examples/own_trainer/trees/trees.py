"""Boosted trees from sums of histograms (docs/own_trainer.md#examples): edgetrain simulate --task trees.py --csv wards --rounds 30

A client returns the histograms of its gradients as weights. Their mean is the histogram of all rows, from which every client grows the
same trees in the next round. DEPTH trees grow at once, each one level ahead of the next, so that a round finishes one for each class.
"""

from statistics import NormalDist

import numpy as np

from edgetrain.tables import Columns, Number

columns = Columns(  # rough, public values are enough: they only place the bins
    Number("worst radius", mean=16, deviation=5),
    Number("worst texture", mean=26, deviation=6),
    Number("worst smoothness", mean=0.13, deviation=0.02),
    Number("worst concave points", mean=0.11, deviation=0.07),
)
label_column, labels = "diagnosis", ["benign", "malignant"]

TREES, DEPTH, BINS, RATE, L2 = 60, 5, 32, 0.3, 0.002  # L2 is a share of all rows
EDGES = [NormalDist().inv_cdf(number / BINS) for number in range(1, BINS)]
SPLITS = 2**DEPTH - 1  # the children of node n are 2 n + 1 and 2 n + 2


def initial_weights():
    trees = TREES + DEPTH, len(labels)
    return {
        "rounds": np.zeros(1, np.int32),
        "cuts": np.full((*trees, SPLITS), BINS - 1, np.int32),  # column * BINS + the last bin that goes left
        "leaves": np.zeros((*trees, SPLITS + 1), np.float32),
        "histograms": np.zeros((len(labels), 2, SPLITS, columns.width, BINS), np.float32),
    }


def nodes_of(bins, cuts, level):
    """Return each row's node on a level of one tree."""
    nodes = np.zeros(len(bins), int)
    for _ in range(level):
        column, last = np.divmod(cuts[nodes], BINS)
        nodes = 2 * nodes + 1 + (bins[range(len(bins)), column] > last)
    return nodes


def grown(weights):
    """Return the cuts and the leaves, with the levels that follow from the last round's histograms."""
    cuts, leaves, rounds = weights["cuts"].copy(), weights["leaves"].copy(), weights["rounds"].item()
    left = weights["histograms"].cumsum(-1, float)
    sides = np.stack([left, left[..., -1:] - left], -1).reshape(len(labels), 2, SPLITS, -1, 2)
    values = -sides[:, 0] / (sides[:, 1] + L2)
    gains = (-values * sides[:, 0]).sum(-1).round(7)  # so that rounding errors do not decide between equal cuts
    for level in range(DEPTH if rounds else 0):
        tree, nodes = rounds + DEPTH - 2 - level, slice(2**level - 1, 2 ** (level + 1) - 1)
        allowed = np.random.default_rng([tree, level]).permutation(columns.width) < 0.7 * columns.width
        best = cuts[tree, :, nodes] = (gains[:, nodes] * allowed.repeat(BINS)).argmax(-1)
        if level == DEPTH - 1:
            leaves[tree] = RATE * np.take_along_axis(values[:, nodes], best[..., None, None], 2).reshape(
                len(labels), -1
            )
    return cuts, leaves


def binned(x):
    return np.searchsorted(EDGES, (x - np.array(columns.means)) / np.sqrt(columns.variances))


def predict(weights, x):
    (cuts, leaves), bins, scores = grown(weights), binned(x), np.zeros((len(x), len(labels)))
    for tree, label in np.ndindex(weights["rounds"].item(), len(labels)):
        scores[:, label] += leaves[tree, label, nodes_of(bins, cuts[tree, label], DEPTH) - SPLITS]
    raised = np.exp(scores - scores.max(1, keepdims=True))
    return raised / raised.sum(1, keepdims=True)


def train(weights, x, y):
    if (rounds := weights["rounds"].item()) == TREES:
        raise ValueError(f"all {TREES} trees are grown: run fewer rounds, or raise TREES")
    (cuts, leaves), bins, p = grown(weights), binned(x), predict(weights, x)
    histograms = np.zeros(weights["histograms"].shape)
    for level, label in np.ndindex(DEPTH, len(labels)):
        nodes = nodes_of(bins, cuts[rounds + DEPTH - 1 - level, label], level)
        gradient, hessian = p[:, label] - (y == label), p[:, label] * (1 - p[:, label])
        for histogram, values in zip(histograms[label], (gradient, hessian), strict=True):
            np.add.at(histogram, (nodes[:, None], range(columns.width), bins), values[:, None] / len(x))
    return {"rounds": weights["rounds"] + 1, "cuts": cuts, "leaves": leaves, "histograms": histograms}
