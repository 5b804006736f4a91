"""These scripts do the jobs of Edgetrain's commands on pooled data. Each function imports only what it needs."""

import sys
from pathlib import Path

import numpy as np
import pandas as pd

WINDOW = 128


def train_on_table(file: str, client: str, label: str) -> None:
    """Train LightGBM's default trees, and score them on a tenth of the rows."""
    import lightgbm

    x = pd.read_csv(file).drop(columns=client)
    y = x.pop(label)
    is_test = np.random.default_rng(0).random(len(y)) < 0.1
    model = (lightgbm.LGBMClassifier if y.nunique() == 2 else lightgbm.LGBMRegressor)(n_jobs=1, verbose=-1)
    print(model.fit(x[~is_test], y[~is_test]).score(x[is_test], y[is_test]))
    model.booster_.save_model("peer.txt")


def predict(file: str) -> None:
    """Write the answers of those trees."""
    import lightgbm

    model = lightgbm.Booster(model_file="peer.txt")
    pd.Series(model.predict(pd.read_csv(file)[model.feature_name()])).to_csv("peer.csv", index=False)


def train_on_logs(folder: str) -> None:
    """Train a random forest on the statistics and bands of windows, and score it on a fifth of the people."""
    from sklearn.ensemble import RandomForestClassifier

    parts = []
    for person, file in enumerate(sorted(Path(folder).glob("*.csv"))):
        log = pd.read_csv(file, parse_dates=["time"], index_col="time").dropna()
        labels = log.pop("activity").to_numpy()
        rows = np.arange(0, len(log) - WINDOW + 1, WINDOW // 2)[:, None] + np.arange(WINDOW)
        rows = rows[labels[rows[:, 0]] == labels[rows[:, -1]]]
        windows = log.to_numpy()[rows]
        bands = np.add.reduceat(abs(np.fft.rfft(windows, axis=1)), [1, 3, 6, 12, 24], axis=1).reshape(len(rows), -1)
        features = np.hstack([windows.mean(1), windows.std(1), windows.min(1), windows.max(1), bands])
        parts.append((features, labels[rows[:, 0]], np.full(len(rows), person % 5 == 0)))
    x, y, is_test = map(np.concatenate, zip(*parts, strict=True))
    print(RandomForestClassifier(random_state=0).fit(x[~is_test], y[~is_test]).score(x[is_test], y[is_test]))


def read_export(path: str) -> pd.DataFrame:
    """Read a folder of partitions, or compressed text."""
    return pd.read_parquet(path) if Path(path).is_dir() else pd.read_csv(path)


def prepare_export(path: str) -> None:
    """Encode the trips of benchmarks.speed.warehouses, and divide them by their city, and into training and test."""
    table = read_export(path)
    cities = table.pop("city")
    y = (table.pop("tipped") == "yes").to_numpy()
    days = table.pop("day").astype("category")
    table["weekday"] = pd.Categorical(pd.to_datetime(days.cat.categories).day_of_week.to_numpy()[days.cat.codes])
    x = pd.get_dummies(table).to_numpy(np.float32)
    is_test = np.random.default_rng(0).random(len(y)) < 0.1
    parts = [(x[rows], y[rows]) for rows in cities.groupby([cities, is_test]).indices.values()]
    print(len(parts))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["table", file, client, label]:
            train_on_table(file, client, label)
        case ["predict", file]:
            predict(file)
        case ["logs", folder]:
            train_on_logs(folder)
        case ["read", path]:
            print(len(read_export(path)))
        case ["prepare", path]:
            prepare_export(path)
        case _:
            raise SystemExit("run `python -m benchmarks.speed.commands`")
