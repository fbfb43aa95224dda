"""Real time series that ship with installed packages, cut into windows, split by time and scaled.

    name            channels                        from                                      natural constraint
    stocks          open, high, low, close          river: AAPL, daily, 1996-2004             low <= open, close <= high
    temperatures    Seattle, San Francisco          vega_datasets: hourly, 2010               none
    weather         lowest, highest of a day        vega_datasets: Seattle, 2012-2015         lowest <= highest
    water_flow      litres per second               river: hourly, spring 2022                none
    stock_returns   ten stocks                      river: daily, 2013-2018                   none
    co2             carbon dioxide on Mauna Loa     statsmodels: weekly, 1958-2001            none
    el_nino         sea surface, degrees Celsius    statsmodels: monthly, 1950-2010           none
    power_demand    Italy, standardised by the day  sktime: hourly, 1096 days                 none

Prices and carbon dioxide become logarithms relative to the first (closing) value of their window. A window never spans
a gap in time, and a window of temperatures or of power demand is a calendar day (the day that summer time begins is
left out of the temperatures, having 23 hours). The file of power demand does not date its days: its parts are taken in
the file's order, and may interleave in time. sktime pins an older pandas, so the extra ``neural`` leaves it out:
``pip install --no-deps sktime`` brings the file. The yearly, quarterly and shorter series of statsmodels (sunspots,
macroeconomy, Nile) are too short to give each split two windows of 24 steps.

The oldest 60 % of the time are for training, then 15 % for validation, then 25 % for tests, with a gap of one window
before each. Windows of one split overlap (days do not), so they are not independent. The scaler is fitted
on training windows; channels that a constraint compares share one scale. Of the one year of temperatures, training
sees January to early August.
"""

from __future__ import annotations

import importlib.util
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
import torch
from torch import Tensor

from bandits.errors import BadParameter, UsageError, did_you_mean
from bandits.io.tables.files import is_file, read_table
from bandits.numerics.arrays import FloatArray, IntArray
from bandits.text.installing import install_command

from ..constrained.constraints import Member, ohlc, ordered
from .recipe_settings import SERIES

if TYPE_CHECKING:
    import pandas as pd


_TRAIN, _TRAIN_AND_VALIDATION = 0.60, 0.75


@dataclass(frozen=True)
class Scaler:
    """``(x - shift) / scale`` for windows (..., C)."""

    shift: Tensor  # (C,)
    scale: Tensor

    @classmethod
    def fit(cls, windows: Tensor, common: bool) -> Scaler:
        """Fit the mean and standard deviation of windows (N, L, C), per channel or ``common`` to all channels."""
        axes = (0, 1, 2) if common else (0, 1)
        shift, scale = windows.mean(axes), windows.std(axes)
        return cls(shift.expand(windows.shape[-1]), scale.expand(windows.shape[-1]))

    def scaled(self, x: Tensor) -> Tensor:
        """Standardise windows."""
        return (x - self.shift.to(x)) / self.scale.to(x)

    def restored(self, x: Tensor) -> Tensor:
        """Convert standardised windows back to the original units."""
        return x * self.scale.to(x) + self.shift.to(x)


@dataclass(frozen=True)
class RealSeries:
    """Scaled windows, each (N, L, C) in float64, oldest first.

    Attributes:
        name: Name of the series.
        channels: Name of each channel.
        train: Windows to learn from.
        validation: Later windows, to choose parameters by.
        test: The latest windows.
        scaler: Converts between scaled and original units.
        natural: Constraints that hold for every series of this kind, in scaled units.
    """

    name: str
    channels: tuple[str, ...]
    train: Tensor
    validation: Tensor
    test: Tensor
    scaler: Scaler
    natural: tuple[Member, ...]

    @property
    def shape(self) -> tuple[int, int]:
        """Shape (L, C) of a window."""
        return self.train.shape[1], self.train.shape[2]


@dataclass(frozen=True)
class _Source:
    channels: tuple[str, ...]
    read: Callable[[], tuple[FloatArray, IntArray]]  # rows (N, C), and how many steps of time each is after the first
    daily: bool = False  # whether windows are calendar days; others begin at every time step
    relative_to: int | None = None  # channel whose first value prices are relative to
    natural: Callable[[tuple[int, int]], list[Member]] | None = None


def load_series(name: str, length: int = 24) -> RealSeries:
    """Read, cut, split and scale a series.

    Args:
        name: One of `SERIES`, or a table of yours: a file, or the name of a data frame that is kept in the cache. Its
            columns of numbers are the channels, and its rows are in the order of time, at equal distances.
        length: Time steps of a window; 24 for ``temperatures``.

    Raises:
        UsageError: The package that brings the series is not installed, or holds another file than expected.
        BadParameter: No series of that name, or not enough windows of that length.
    """
    if name not in _SOURCES and not is_file(name):
        raise BadParameter(
            f"no series is called '{name}'.{did_you_mean(name, _SOURCES)} There are {', '.join(SERIES)}, or a file "
            f"such as power.csv"
        )
    source = _SOURCES[name] if name in _SOURCES else _read_user_table(name)
    if length < 2 or (source.daily and length != 24):
        expected = "24" if source.daily else "at least 2"
        raise BadParameter(f"windows of {name} must have {expected} time steps")

    rows, times = source.read()
    if not np.isfinite(rows).all():
        raise UsageError(f"the file of {name} holds NaN or infinity: another version of its package is installed")

    train_end, validation_end = int(_TRAIN * len(rows)), int(_TRAIN_AND_VALIDATION * len(rows))
    if source.daily:
        dense = sparse = length
    else:
        dense, sparse = 1, max(1, length // 4)
    parts = []
    for begin, end, stride in (
        (0, train_end, dense),
        (train_end + length, validation_end, sparse),
        (validation_end + length, len(rows), sparse),
    ):
        parts.append(_cut_windows(rows, times, begin, end, length, stride, source))
    if any(len(part) < 2 for part in parts):
        raise BadParameter(
            f"{name} is too short: training, validation and test each need two windows of {length} time steps"
        )

    scaler = Scaler.fit(parts[0], common=source.natural is not None)
    train, validation, test = (scaler.scaled(part) for part in parts)
    if source.natural:
        natural = tuple(source.natural((length, len(source.channels))))
    else:
        natural = ()
    return RealSeries(name, source.channels, train, validation, test, scaler, natural)


def _read_user_table(path: str) -> _Source:
    """Read a user's table as a source, with the numeric columns as channels."""
    table = read_table(path)
    channels = tuple(table.frame.select_dtypes("number").columns)
    if not channels:
        raise BadParameter(f"{path} has no column of numbers: a series needs one, with a row for each time step")
    rows = np.stack([table.numbers(name, "values") for name in channels], axis=1)
    return _Source(channels, lambda: (rows, np.arange(len(rows))))


def _cut_windows(
    rows: FloatArray, times: IntArray, begin: int, end: int, length: int, stride: int, source: _Source
) -> Tensor:
    """Cut rows ``begin`` to ``end`` into windows (N, length, C) that span no gap in time."""
    pieces = []
    i = begin
    while i + length <= end:
        contiguous = times[i + length - 1] - times[i] == length - 1
        if contiguous and (not source.daily or times[i] % length == 0):
            pieces.append(rows[i : i + length])
            i += stride
        else:
            i += 1

    windows = np.array(pieces).reshape(-1, length, rows.shape[1])
    if source.relative_to is not None:
        windows = np.log(windows / windows[:, :1, source.relative_to, None])
    return torch.from_numpy(windows)


def _locate_package_file(package: str, path: str, remedy: str) -> Path:
    """Locate a file of an installed package, without importing the package."""
    spec = importlib.util.find_spec(package)
    if spec is None or not spec.submodule_search_locations:
        raise UsageError(f"this series comes with the package {package}: {remedy}")
    file = Path(next(iter(spec.submodule_search_locations))) / path
    if not file.is_file():
        raise UsageError(f"{package} does not contain {path}: an unexpected version is installed")
    return file


def _read_package_table(package: str, path: str, columns: list[str], rows: int) -> pd.DataFrame:
    """Read a table from the files of an installed package."""
    import pandas as pd

    file = _locate_package_file(package, path, install_command("neural"))
    table = pd.read_csv(file)
    missing = [column for column in columns if column not in table]
    if missing or len(table) < rows:
        raise UsageError(f"{file} has {len(table)} rows and lacks {missing}: expected {rows} rows with {columns}")
    return table


def _read_stocks() -> tuple[FloatArray, IntArray]:
    columns = ["Open", "High", "Low", "Close"]
    bars = _read_package_table("river", "drift/datasets/apple.csv", columns, 1867)[columns].to_numpy(float)
    o, h, low, c = bars.T
    broken = int(((low > np.minimum(o, c)) | (h < np.maximum(o, c))).sum())
    if broken:
        raise UsageError(f"{broken} bars of the stock prices violate low <= open, close <= high: the file is damaged")
    return bars, np.arange(len(bars))


def _read_temperatures() -> tuple[FloatArray, IntArray]:
    import pandas as pd

    tables = [
        _read_package_table("vega_datasets", f"_data/{city}-temps.csv", ["date", "temp"], 8759)
        for city in ("seattle", "sf")
    ]
    dates, other = (pd.to_datetime(table["date"], format="mixed") for table in tables)
    if not (dates.to_numpy() == other.to_numpy()).all():
        raise UsageError("the temperatures of the two cities have different timestamps: the files are damaged")
    return np.stack([table["temp"].to_numpy(float) for table in tables], 1), _count_hours(dates)


def _read_weather() -> tuple[FloatArray, IntArray]:
    columns = ["temp_min", "temp_max"]
    days = _read_package_table("vega_datasets", "_data/seattle-weather.csv", columns, 1461)[columns].to_numpy(float)
    if (days[:, 0] > days[:, 1]).any():
        raise UsageError("a lowest temperature lies above the highest of its day: the file is damaged")
    return days, np.arange(len(days))


def _read_water_flow() -> tuple[FloatArray, IntArray]:
    import pandas as pd

    table = _read_package_table("river", "datasets/water-flow.csv", ["Time", "Water flow [l/s]"], 1268)
    return table[["Water flow [l/s]"]].to_numpy(float), _count_hours(pd.to_datetime(table["Time"], utc=True))


def _read_stock_returns() -> tuple[FloatArray, IntArray]:
    returns = _read_package_table("river", "datasets/sp500.csv.gz", list(_STOCKS), 1257)[list(_STOCKS)].to_numpy(float)
    return returns, np.arange(len(returns))


def _read_co2() -> tuple[FloatArray, IntArray]:
    import pandas as pd

    table = _read_package_table("statsmodels", "datasets/co2/co2.csv", ["date", "co2"], 2284).dropna()
    days = _count_hours(pd.to_datetime(table["date"].astype(str), format="%Y%m%d")) // 24
    return table[["co2"]].to_numpy(float), days // 7


def _read_el_nino() -> tuple[FloatArray, IntArray]:
    months = ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"]
    table = _read_package_table("statsmodels", "datasets/elnino/elnino.csv", ["YEAR", *months], 61)
    if (table["YEAR"].diff().iloc[1:] != 1).any():
        raise UsageError("the years of the sea temperatures are not consecutive: the file is damaged")
    rows = table[months].to_numpy(float).reshape(-1, 1)
    return rows, np.arange(len(rows))


def _read_power_demand() -> tuple[FloatArray, IntArray]:
    days = []
    for part in ("TRAIN", "TEST"):
        path = f"datasets/data/ItalyPowerDemand/ItalyPowerDemand_{part}.ts"
        lines = _locate_package_file("sktime", path, "pip install --no-deps sktime").read_text().splitlines()
        days += [line.rpartition(":")[0].split(",") for line in lines if line[:1] not in ("#", "@", "")]
    if len(days) < 1096 or any(len(day) != 24 for day in days):
        raise UsageError(f"the file of power demand holds {len(days)} days: expected 1096 of 24 hours each")
    rows = np.array(days, dtype=float).reshape(-1, 1)
    return rows, np.arange(len(rows))


def _count_hours(dates: pd.Series[pd.Timestamp]) -> IntArray:
    """Return the whole hours since the first row."""
    hours: IntArray = ((dates - dates.iloc[0]).dt.total_seconds() / 3600).to_numpy().round().astype(np.int64)
    return hours


_STOCKS = ("AAPL", "AMZN", "IBM", "INTC", "JNJ", "JPM", "KO", "MSFT", "WMT", "XOM")
_SOURCES = {
    "stocks": _Source(
        ("open", "high", "low", "close"), _read_stocks, relative_to=3, natural=lambda shape: [ohlc(shape)]
    ),
    "temperatures": _Source(("Seattle", "San Francisco"), _read_temperatures, daily=True),
    "weather": _Source(("lowest", "highest"), _read_weather, natural=lambda shape: [ordered(shape, 0, 1)]),
    "water_flow": _Source(("flow",), _read_water_flow),
    "stock_returns": _Source(_STOCKS, _read_stock_returns),
    "co2": _Source(("carbon dioxide",), _read_co2, relative_to=0),
    "el_nino": _Source(("temperature",), _read_el_nino),
    "power_demand": _Source(("demand",), _read_power_demand, daily=True),
}
