"""The classes with which a task's file describes a table's columns as the model's inputs."""

from edgetrain.inputs.tables.columns import Category, Columns, Date, Number, Text
from edgetrain.inputs.tables.tokens import Tokenizer

__all__ = ["Category", "Columns", "Date", "Number", "Text", "Tokenizer"]
