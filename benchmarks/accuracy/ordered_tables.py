"""Public tables of sensors in their own order, for the benchmark of drift. benchmarks/README.md has their credits."""

from collections.abc import Callable
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np
import pandas as pd

#: The columns that each table gets besides its readings.
DEVICE: Final = "device"
PERIOD: Final = "period"
LABEL: Final = "label"
#: Hourly readings need this many days for a period that is judged.
HOURLY_PERIOD_DAYS: Final = 3


class OrderedTable(NamedTuple):
    """Rows to train on, and those that devices answer in the `field`.
    `temperatures` are the `columns` in degrees Celsius.
    """

    training: pd.DataFrame
    field: pd.DataFrame
    columns: list[str]
    temperatures: tuple[str, ...] = ()


def read_office(folder: Path) -> OrderedTable:
    """Read 17 days of one office by the minute. A random 30 % of the rows are for training."""
    rows = pd.concat(map(pd.read_csv, (folder / "occ").glob("*.txt"))).sort_values("date")
    rows[DEVICE] = "office"
    rows[PERIOD] = pd.factorize(rows["date"].str[:10])[0]
    rows[LABEL] = np.where(rows["Occupancy"], "occupied", "empty")
    is_training = np.random.default_rng(0).random(len(rows)) < 0.3
    columns = ["Temperature", "Humidity", "Light", "CO2", "HumidityRatio"]
    return OrderedTable(rows[is_training], rows[~is_training], columns, ("Temperature",))


def read_air(folder: Path) -> OrderedTable:
    """Read four years of 12 stations by the hour. A sample of the first two is for training."""
    rows = pd.concat(map(pd.read_csv, sorted((folder / "air").glob("*.csv")))).dropna()
    days = (pd.to_datetime(rows[["year", "month", "day"]]) - pd.Timestamp("2015-03-01")).dt.days
    rows[DEVICE] = rows["station"]
    rows[PERIOD] = days // HOURLY_PERIOD_DAYS
    rows[LABEL] = np.where(rows["PM2.5"] > 75, "high", "low")
    columns = ["SO2", "NO2", "CO", "O3", "TEMP", "PRES", "DEWP", "RAIN", "WSPM"]
    return OrderedTable(rows[days < 0].sample(18_000, random_state=0), rows[days >= 0], columns, ("TEMP", "DEWP"))


def read_steel(folder: Path) -> OrderedTable:
    """Read a year of a steelworks' meter by the quarter of an hour. The first three months are for training."""
    rows = pd.read_csv(folder / "Steel_industry_data.csv")
    rows[DEVICE] = "steelworks"
    rows[PERIOD] = pd.factorize(rows["date"].str[:10])[0]
    rows[LABEL] = rows["Load_Type"]
    is_training = rows[PERIOD] < 90
    return OrderedTable(rows[is_training], rows[~is_training], list(rows.columns[1:8]))


def read_bikes(folder: Path) -> OrderedTable:
    """Read a year of a city's weather and rented bicycles by the hour. Every fourth period is for training."""
    rows = pd.read_csv(folder / "SeoulBikeData.csv", encoding_errors="ignore")
    columns = list(rows.columns[2:11])
    rows[DEVICE] = "city"
    rows[PERIOD] = pd.factorize(rows["Date"])[0] // HOURLY_PERIOD_DAYS
    rows[LABEL] = np.where(rows["Rented Bike Count"] > 500, "busy", "quiet")
    is_training = rows[PERIOD] % 4 == 0
    return OrderedTable(
        rows[is_training], rows[~is_training], columns, tuple(one for one in columns if "emperature" in one)
    )


def read_power(folder: Path) -> OrderedTable:
    """Read a year of a city's weather and three zones' loads, every ten minutes. Every fourth week is for training."""
    rows = pd.read_csv(folder / "Tetuan City power consumption.csv")
    load = rows.pop(rows.columns[6])  # of the first zone
    columns = list(rows.columns[1:])
    rows[DEVICE] = "grid"
    rows[PERIOD] = pd.factorize(rows[rows.columns[0]].str.split().str[0])[0]
    rows[LABEL] = np.where(load > load.median(), "high", "low")
    is_training = rows[PERIOD] // 7 % 4 == 0
    return OrderedTable(rows[is_training], rows[~is_training], columns, ("Temperature",))


TABLES: Final[dict[str, Callable[[Path], OrderedTable]]] = {
    "office": read_office,
    "air": read_air,
    "steel": read_steel,
    "bikes": read_bikes,
    "power": read_power,
}
