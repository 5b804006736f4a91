"""Make the tables of three hospitals for `edgetrain demo sites`.

The patients are from scikit-learn's copy of the Wisconsin breast cancer data. They are divided at random, so that the
hospitals have different shares of malignant cases.

Wolberg, Mangasarian, Street and Street (1995), "Breast Cancer Wisconsin (Diagnostic)", UCI Machine Learning Repository,
CC BY 4.0.
"""

import csv
import io
from typing import Final

import numpy as np

LABEL: Final = "diagnosis"
CLASSES: Final = ("benign", "malignant")
#: Rounded ranges of four measurements. The demo declares them as public, and so can write a task without asking the
#: hospitals for statistics of their tables.
BOUNDS: Final = {
    "worst radius": (5.0, 30.0),
    "worst texture": (10.0, 40.0),
    "worst smoothness": (0.05, 0.2),
    "worst concave points": (0.0, 0.3),
}
#: Hospital -> its shares of the malignant and of the benign cases. The data do not say where a patient was seen.
SHARES: Final = {"north": (0.35, 0.6), "south": (0.45, 0.2), "west": (0.2, 0.2)}
SEED: Final = 0


def tables() -> dict[str, str]:
    """Return each hospital's table as CSV. Each of the 569 patients is in one."""
    from sklearn.datasets import load_breast_cancer

    data = load_breast_cancer()
    rng = np.random.default_rng(SEED)
    # scikit-learn's target is 0 for malignant and 1 for benign, which is the order of the pairs in `SHARES`.
    places = np.array(
        [rng.choice(len(SHARES), p=[shares[label] for shares in SHARES.values()]) for label in data.target]
    )
    by_hospital = {}
    for place, name in enumerate(SHARES):
        text = io.StringIO()
        writer = csv.writer(text)
        writer.writerow([*data.feature_names, LABEL])
        writer.writerows(
            [*data.data[row], data.target_names[data.target[row]]] for row in np.flatnonzero(places == place)
        )
        by_hospital[name] = text.getvalue()
    return by_hospital
