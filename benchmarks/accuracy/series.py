"""Measure forecasts and remaining life with the defaults, beside naive answers and scikit-learn.
pandas scores what `predict` answers.

FOLDER has homes.csv (home, time, kwh: CityLearn Challenge 2022, Nweye, Nagy and others), grid.csv (zone, time, mw:
PJM Interconnection, January to June 2017), transformers.csv (station, time, six loads, OT: ETTh1 and ETTh2, Zhou et al.
2021), and engines.csv with engines_test.csv (unit, cycle, 24 channels, rul up to 125:
C-MAPSS FD001, Saxena et al. 2008).
It also has the files of MONTHLY (Month, and a column of numbers: Time Series Data Library, Hyndman,
from github.com/jbrownlee/Datasets).
"""

import argparse
import math
from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import numpy as np
import pandas as pd
from sklearn.ensemble import HistGradientBoostingRegressor

import edgetrain
from benchmarks.tables import add_write_option, markdown, show

#: File, client column, label and hours ahead.
FORECASTS: Final = (
    ("homes", "home", "kwh", 1),
    ("grid", "zone", "mw", 1),
    ("grid", "zone", "mw", 24),
    ("transformers", "station", "OT", 1),
    ("transformers", "station", "OT", 24),
)
MONTHLY: Final = ("monthly_champagne_sales", "monthly-car-sales", "monthly-robberies", "monthly-mean-temp")
TEST_SHARE: Final = 0.2
WEEK: Final = 168
CYCLES: Final = 30


def tabulate_forecasts(model: str, log: pd.DataFrame, label: str, ahead: int) -> pd.DataFrame:
    """Return a row for each hour that the model forecasts: its answer, the truth, earlier readings,
    and whether it tests.
    """
    answers = edgetrain.predict(model, log)
    times = pd.to_datetime(list(answers.ends or ())) + pd.Timedelta(hours=ahead)
    series = log.groupby("time")[label].first().asfreq("h")
    lags = sorted({*range(ahead, ahead + 25), *range(24, WEEK + 1, 24)})
    table = pd.DataFrame({f"lag {lag}": series.ffill().shift(lag) for lag in lags})
    table = table.assign(truth=series, answer=pd.Series(np.ravel(answers.values), times)).dropna()
    return table.assign(is_test=np.arange(len(table)) >= (1 - TEST_SHARE) * len(table))


def measure_forecast(file: Path, client: str, label: str, ahead: int) -> list[float]:
    """Return the errors of Edgetrain, of the best naive answer, and of trees on the pooled lags,
    on each client's last fifth.
    """
    name = f"{file.stem}_{ahead}"
    data = edgetrain.DataOptions(csv=file, client_column=client, label_column=label, ahead=f"{ahead}h")
    edgetrain.simulate(name, data=data, baselines=False, save=f"{name}-model")
    logs = pd.read_csv(file, parse_dates=["time"]).groupby(client)
    table = pd.concat(tabulate_forecasts(f"{name}-model", log.drop(columns=client), label, ahead) for _, log in logs)

    lags = table.filter(like="lag")
    last = table[f"lag {ahead}"]
    scale = lags.abs().mean(axis=1) + 1e-3
    x = lags.sub(last, axis=0).div(scale, axis=0).assign(hour=table.index.hour, weekday=table.index.weekday)
    trees = HistGradientBoostingRegressor(loss="absolute_error", random_state=0)
    trees.fit(x[~table.is_test], ((table.truth - last) / scale)[~table.is_test])

    def compute_error(answers: pd.Series) -> float:
        return float((answers - table.truth)[table.is_test].abs().mean())

    naive = min(compute_error(table[f"lag {lag}"]) for lag in (ahead, 24, WEEK))
    return [compute_error(table.answer), naive, compute_error(last + scale * trees.predict(x))]


def measure_months(file: Path) -> list[float]:
    """Return the errors of Edgetrain, of the month before, and of the same month a year before,
    on the last fifth of the forecasts.
    """
    name = file.stem.replace("-", "_")
    data = edgetrain.DataOptions(csv=file, ahead="1month")
    edgetrain.simulate(name, data=data, baselines=False, save=f"{name}-model")
    series = pd.read_csv(file, index_col="Month", parse_dates=True).iloc[:, 0]
    answers = edgetrain.predict(f"{name}-model", file).to_frame()
    own = answers.prediction.set_axis(pd.to_datetime(answers["at"]))
    table = pd.concat([own, series.shift(1), series.shift(12)], axis=1, sort=True).sub(series, axis=0).dropna()
    return [*table.tail(math.ceil(TEST_SHARE * len(table))).abs().mean()]


def summarize_engines(engines: pd.DataFrame) -> pd.DataFrame:
    """Return each channel's mean over the last cycles, and by how much the later half exceeds it."""
    channels = engines.drop(columns=["unit", "cycle", "rul"])
    means = channels.rolling(CYCLES).mean()
    return means.join(channels.rolling(CYCLES // 2).mean() - means, rsuffix=" rise")[engines.cycle >= CYCLES]


def measure_engines(folder: Path) -> list[float]:
    """Return the errors of Edgetrain, of the median, and of trees, at each test engine's last row."""
    file = folder / "engines.csv"
    data = edgetrain.DataOptions(csv=file, client_column="unit", label_column="rul", window=f"{CYCLES}rows")
    edgetrain.simulate("engines", data=data, baselines=False, save="engines-model")
    train = pd.read_csv(file)
    test = pd.read_csv(folder / "engines_test.csv")
    truth = test.groupby("unit").tail(1).rul
    own = [np.ravel(edgetrain.predict("engines-model", log.tail(CYCLES)).values)[0] for _, log in test.groupby("unit")]
    x = summarize_engines(train)
    trees = HistGradientBoostingRegressor(random_state=0).fit(x, train.rul[x.index])
    answers = own, train.rul.median(), trees.predict(summarize_engines(test).loc[truth.index])
    return [float((truth - one).abs().mean()) for one in answers]


def main() -> None:
    parser = argparse.ArgumentParser("python -m benchmarks.accuracy.series", description=__doc__)
    parser.add_argument("folder", type=lambda text: Path(text).resolve(), metavar="FOLDER")
    add_write_option(parser, "benchmarks/README.md")
    options = parser.parse_args()
    errors = {}
    with TemporaryDirectory() as scratch, chdir(scratch):
        for name, client, label, ahead in FORECASTS:
            errors[f"{name}, {ahead} h ahead"] = measure_forecast(options.folder / f"{name}.csv", client, label, ahead)
        errors["engines' remaining cycles"] = measure_engines(options.folder)
        monthly = {name: measure_months(options.folder / f"{name}.csv") for name in MONTHLY}
    rows = [
        [name, f"{own:.3g}", f"{own / naive:.2f}", f"{own / peer:.2f}"] for name, (own, naive, peer) in errors.items()
    ]
    head = ["data", "mean absolute error", "relative to the best naive answer", "relative to scikit-learn's trees"]
    show(markdown(head, rows), "series", options.write)
    rows = [
        [name, f"{own:.4g}", f"{own / last:.2f}", f"{own / year:.2f}"] for name, (own, last, year) in monthly.items()
    ]
    head = ["data", "mean absolute error", "relative to the month before", "relative to a year before"]
    show(markdown(head, rows), "months", options.write)


if __name__ == "__main__":
    main()
