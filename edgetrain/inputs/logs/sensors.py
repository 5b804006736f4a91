"""Make one log of the rows of several sensors. The column `x` of the sensor `gyro` becomes the channel `gyro.x`.

A *log* is a table of readings in time. Each measured column is a *channel*, and the column of times is its *clock*. The
readers of logs in `inputs/logs/` and `datasets/logs/` accept several sensors in three forms:

- One table already has a column for each channel, such as `gyro.x`. It is used as it is.
- Each sensor has its own file. `join_tables` joins them.
- One table has a column that names each row's sensor. `spread_rows` splits it by sensor, and joins the parts.

In a *joined* table, each row has the readings of one sensor, whose name is in the sensors' column. Names are compared
by `plain`, which ignores letter case and extra spaces. `Table.find` returns a column's position, or None.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Final, Self

import numpy as np

from edgetrain.common.array_types import Array
from edgetrain.common.text.names import listed, plain
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.logs.spec import SENSOR_COLUMN, Windows
from edgetrain.inputs.logs.split_clocks import list_clock_columns
from edgetrain.inputs.logs.times import TEMPERATURE, list_named_clocks
from edgetrain.inputs.tables.cells import distinct, read_cell_text
from edgetrain.inputs.tables.stacking import set_column, stack_tables
from edgetrain.inputs.tables.table import Table

#: The start of a note for the user. A table's `notes` pair it with the name of each skipped sensor.
OTHER_SENSOR: Final = "Skipped the rows of sensors that the task does not use"


@dataclass(frozen=True)
class Sensors:
    """The `names` of a log's sensors, if it has several, and the `column` that names each row's sensor.

    Clocks and the `shared` columns, such as the labels, belong to no sensor.
    """

    names: tuple[str, ...] = ()
    column: str = SENSOR_COLUMN
    shared: tuple[str, ...] = ()

    @classmethod
    def from_settings(cls, settings: Windows, *shared: str | None) -> Self:
        """Return the sensors in a task's settings. `shared` names further columns of no sensor, and None is skipped."""
        return cls(settings.sensors, settings.sensor_column, tuple(filter(None, (settings.time_column, *shared))))

    def are_all_in(self, table: Table) -> bool:
        """Return whether one table can hold all sensors: it has the sensors' column, or channels of each sensor."""
        return table.find(self.column) is not None or self._are_channels(table.names)

    def join_tables(self, tables: Mapping[str, Table]) -> Table:
        """Return one table with the rows of each sensor's table. `tables` has them by the names of the sensors.

        A row is empty in the channels of the other sensors.
        """
        named = [self._name_channels(sensor, table) for sensor, table in tables.items()]
        joined = stack_tables([_rename_clock(table, named[0]) for table in named])
        # `where` names a table in messages, so it lists all files from which the rows come.
        others = [name for name in dict.fromkeys(table.name for table in tables.values()) if name != joined.name]
        return replace(joined, where=" + ".join([joined.where, *others]))

    def spread_rows(self, table: Table) -> Table:
        """Give each sensor its own columns, in a table in which a column names each row's sensor.

        A table that already has a column for each channel is returned unchanged.

        Raises:
            DataFileInvalid: the table has neither form.
        """
        if not self.names or self._are_channels(table.names):
            return table
        if (place := table.find(self.column)) is None:
            raise DataFileInvalid(
                f"{table.where} does not have the sensors {listed(self.names)}: expected a column {self.column} that "
                "names each row's, or a folder with a file for each, which has the sensor in its name"
            )
        # `distinct` gives the different cells, and for each row the position of its cell among them.
        cells, codes = distinct(table.columns[place])
        sensor_names = np.array([plain(read_cell_text(cell)) for cell in cells], object)
        rows = {name: np.flatnonzero((sensor_names == plain(name))[codes]) for name in self.names}
        joined = self.join_tables({name: table.rows(positions) for name, positions in rows.items()})
        for name in sorted({*sensor_names} - {*map(plain, self.names)}):
            joined.notes.append((OTHER_SENSOR, name or "(no name)"))
        # The joined table has the rows sensor by sensor. This restores the order of the file.
        return joined.rows(np.argsort(np.concatenate([*rows.values()])))

    def group_rows(self, table: Table) -> dict[str, Array]:
        """Return the positions of each sensor's rows in a joined table; nothing if its rows name no sensors."""
        if not self.names or (place := table.find(self.column)) is None:
            return {}
        cells, codes = distinct(table.columns[place])
        return {read_cell_text(cell): np.flatnonzero(codes == code) for code, cell in enumerate(cells)}

    def _are_channels(self, columns: Iterable[str]) -> bool:
        """Return whether each sensor has a column that is named after it."""
        names = [*map(plain, columns)]
        return all(any(name.startswith(f"{plain(sensor)}.") for name in names) for sensor in self.names)

    def _name_channels(self, sensor: str, table: Table) -> Table:
        """Return a sensor's table with its channels renamed to `SENSOR.NAME`, and a column with the sensor's name."""
        # These columns keep their names: clocks and their parts, the sensor's column, and the shared ones. A column `t`
        # may be a temperature, so its name alone does not make it a clock.
        shared = {*list_named_clocks(table, [TEMPERATURE]), *map(table.find, (self.column, *self.shared))}
        shared |= {table.find(part) for name in self.shared for part in list_clock_columns(table, name)}
        names = [name if at in shared or not name else f"{sensor}.{name}" for at, name in enumerate(table.names)]
        return set_column(replace(table, names=tuple(names)), self.column, sensor)


def _rename_clock(table: Table, first: Table) -> Table:
    """Give a table's clock the name that the first table's has, if each has one column that is named like a clock."""
    clocks = list_named_clocks(table, ())
    first_clocks = list_named_clocks(first, ())
    if len(clocks) != 1 or len(first_clocks) != 1:
        return table
    names = [*table.names]
    names[clocks[0]] = first.names[first_clocks[0]]
    return replace(table, names=tuple(names))
