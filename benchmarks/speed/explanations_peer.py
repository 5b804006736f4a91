"""Explain rows with shap's TreeExplainer, for explanations.py: `explanations_peer.py JOB.npz RESULT.npz REPEATS`."""

import sys
import time
from collections.abc import Iterator
from typing import Any

import numpy as np
import shap


def list_trees(job: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield the forest's trees in shap's format, in which nodes are counted from the root and a leaf's child is -1."""
    for root, end in zip(job["roots"], [*job["roots"][1:], len(job["left"])], strict=True):
        nodes = np.arange(root, end)
        is_leaf = job["left"][nodes] == nodes
        left = np.where(is_leaf, -1, job["left"][nodes] - root)
        right = np.where(is_leaf, -1, left + 1)
        yield {
            "children_left": left,
            "children_right": right,
            "children_default": np.where(job["missing_right"][nodes], right, left),
            "features": np.where(is_leaf, -2, job["feature"][nodes]),
            "thresholds": job["threshold"][nodes].astype(np.float64),
            "values": job["value"][nodes].astype(np.float64),
            "node_sample_weight": np.ones(len(nodes)),
        }


def main(source: str, result: str, repeats: str) -> None:
    """Save the Shapley values of the job's rows, and the least processor time."""
    job = dict(np.load(source))
    seconds = []
    for _ in range(int(repeats)):
        model = {"trees": [*list_trees(job)]}
        began = time.process_time()
        explainer = shap.TreeExplainer(model, job["reference"], feature_perturbation="interventional")
        values = explainer.shap_values(job["rows"], check_additivity=False)
        seconds.append(time.process_time() - began)
    np.savez(result, values=values, seconds=min(seconds))


if __name__ == "__main__":
    main(*sys.argv[1:])
