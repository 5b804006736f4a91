import csv
from pathlib import Path

import numpy as np

LENGTH, LABELS = 50, ["rest", "walk", "run"]

out = Path("windows")
out.mkdir(exist_ok=True)
for path in sorted(Path("readings").glob("*.csv")):
    with path.open(newline="") as opened:
        rows = list(csv.DictReader(opened))
    x, y = [], []
    for start in range(0, len(rows) - LENGTH + 1, LENGTH):
        window = rows[start : start + LENGTH]
        if len({row["activity"] for row in window}) == 1:  # skip windows with two activities
            x.append([[float(row[axis]) for axis in ("ax", "ay", "az")] for row in window])
            y.append(LABELS.index(window[0]["activity"]))
    np.savez(out / f"{path.stem}.npz", x=np.float32(x), y=np.int32(y))
