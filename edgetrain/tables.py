"""The classes with which a task's file describes a table's columns as the model's inputs."""

from edgetrain.inputs.tables.columns import Category, Columns, Date, Number, Text

__all__ = ["Category", "Columns", "Date", "Number", "Text"]

#: Lets `edgetrain.moved` find the modules that earlier versions had below this name.
__path__: list[str] = []
