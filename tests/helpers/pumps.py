"""A made-up table of pumps, of which four in a hundred fail."""

import numpy as np
import pandas as pd


def make_pumps(rows: int, seed: int) -> pd.DataFrame:
    rng = np.random.default_rng(seed)
    heat, shake = rng.normal(size=(2, rows)).round(3)
    fails = rng.random(rows) < 1 / (1 + np.exp(4.4 - 1.5 * heat - 0.8 * shake))
    return pd.DataFrame({"heat": heat, "shake": shake, "state": np.where(fails, "fails", "works")})
