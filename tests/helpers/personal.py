"""Tables whose clients disagree, so that each gains from a model of its own."""

import numpy as np
import pandas as pd

#: By client: what it adds to each price. No column shows it.
LEVELS = {"north": 0.0, "south": 30.0, "west": 60.0}


def make_prices(client: str, rows: int = 300, seed: int = 0) -> pd.DataFrame:
    rng = np.random.default_rng([seed, *client.encode()])
    size = rng.uniform(0, 10, rows).round(3)
    price = 2 * size + LEVELS[client] + rng.normal(0, 0.5, rows)
    return pd.DataFrame({"size": size, "age": rng.uniform(0, 50, rows).round(3), "label": price.round(3)})


def measure_error(values: np.ndarray, table: pd.DataFrame) -> float:
    return float(np.abs(np.ravel(values) - table["label"].to_numpy()).mean())
