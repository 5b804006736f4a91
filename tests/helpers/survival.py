"""Made-up patients with a time to an event."""

import numpy as np
import pandas as pd

COLUMNS = {"label_column": "days", "event_column": "death"}


def draw_patients(count=400, seed=0, pace=1.0):
    """Return rows whose hazard rises with age and for men. `pace` multiplies the baseline hazard."""
    rng = np.random.default_rng(seed)
    rows = pd.DataFrame({"age": rng.normal(60, 10, count).round(5), "sex": rng.choice(["F", "M"], count)})
    event = rng.exponential(100 / pace / np.exp(0.08 * (rows.age - 60) + 0.5 * (rows.sex == "M")))
    left = rng.uniform(0, 200, count)
    return rows.assign(days=np.minimum(event, left).round(), death=(event < left).astype(int))


def list_pairs(times, events, hazards):
    """Return [first, second]: whether two rows are a pair, and by how much they are concordant."""
    times, events, hazards = (np.asarray(one).reshape(-1, 1) for one in (times, events, hazards))
    is_pair = (events == 1) & ((times < times.T) | ((times == times.T) & (events.T == 0)))
    return is_pair, is_pair * ((hazards > hazards.T) + (hazards == hazards.T) / 2)


def count_concordance(rows, hazards):
    is_pair, concordant = list_pairs(rows.days, rows.death, hazards)
    return concordant.sum() / is_pair.sum()
