"""Write new classes, categories and columns into the text of a task's file, for `edgetrain tasks update` (ADR 65).

The user may have edited the file, so it is not generated again. Its syntax tree shows where each list ends, and the new
entries are appended there. If that is not possible, the error says what to change by hand.

`Growth` is the difference between the data and the task: the new `classes` with their numbers of examples, the new
`categories` and `columns`, the columns that are `gone`, and the `counts` of the task's present classes. A row's *side*
is training or test, which must stay the same from import to import.
"""

import ast
import re
from collections.abc import Sequence
from typing import Final

from edgetrain.common.text.source_edits import SourceFile
from edgetrain.datasets.growth import Growth
from edgetrain.datasets.tables.class_counts import MIN_CLASS_ROWS
from edgetrain.datasets.task_text import KNOWN_COLUMNS, format_column, format_known_columns, quote_text
from edgetrain.errors import TaskInvalid
from edgetrain.inputs.tables.columns import name_category
from edgetrain.tasks.base import Task
from edgetrain.tasks.class_weights import class_weight_of
from edgetrain.tasks.files.model_file import GENERATED
from edgetrain.tasks.thresholds import thresholds_of

#: The largest threshold with three digits.
MAX_THRESHOLD: Final = 0.999
#: A column that was turned into a comment, such as `# Number("age")`. Group 2 is its name.
COMMENTED_COLUMN: Final = re.compile(r"""\s*#\s*(?:Number|Category|Date|Text)\((["'])(.+?)\1""")


class TaskFile(SourceFile):
    """A task's file. A change raises `TaskInvalid` if the file computes the value instead of listing it."""

    @property
    def is_generated(self) -> bool:
        """Return whether Edgetrain has written the file's first version."""
        return GENERATED in (ast.get_docstring(self.tree) or "") or self.find_value(KNOWN_COLUMNS) is not None

    def list_known_columns(self) -> list[str]:
        """Return the columns that are not new: those of `known_columns`, and inputs that were made comments."""
        commented = [found[2] for line in self.lines if (found := COMMENTED_COLUMN.match(line))]
        return self.list_names(KNOWN_COLUMNS) + commented

    def list_names(self, variable: str) -> list[str]:
        """Return the constants in a variable's list, as text. It is empty if the file has no such list."""
        entries = getattr(self.find_value(variable), "elts", ())
        return [str(entry.value) for entry in entries if isinstance(entry, ast.Constant)]

    def add_known_columns(self, names: Sequence[str]) -> None:
        """Add names to `known_columns`, which a file may lack."""
        known = {*self.list_known_columns()}
        node = self.find_value(KNOWN_COLUMNS)
        names = [name for name in dict.fromkeys(names) if name not in known]
        if node is None:
            self.add_lines(format_known_columns(names))
        else:
            self._extend(node, names, f"`{KNOWN_COLUMNS}`")

    def grow(self, task: Task, growth: Growth) -> None:
        """Append what is new, and remove the columns that are gone."""
        self._extend(self.find_value("labels"), [*growth.classes], "`labels`")
        for head, classes in growth.head_classes.items():
            self._extend(self._find_head_classes(head), classes, f"the classes of {head} in `labels`")
        self._weigh_classes(task, growth)
        self._extend_thresholds(task, growth)
        self._widen_output(task, len(task.labels) + len(growth.classes))
        for name, values in growth.categories.items():
            self._extend(_find_argument(self._find_column(name), "values", 1), values, f"the categories of {name}")
        if growth.columns:
            # New columns are written as `Columns` is, such as with `edgetrain.tables.` in front. They then need no
            # import.
            prefix = ast.unparse(self._find_columns().func).removesuffix("Columns")
            self.append(self._find_columns(), [prefix + format_column(column) for column in growth.columns])
            self._import_kinds(set() if prefix else {type(column).__name__ for column in growth.columns})
        for name in growth.gone:
            self.remove(self._find_column(name))
        # `added` lists the new inputs, so that tables without the new columns can still be read, and no row changes its
        # side.
        categories = [name_category(name, value) for name, values in growth.categories.items() for value in values]
        self.extend_columns("added", [*categories, *(column.name for column in growth.columns)])

    def extend_columns(self, keyword: str, texts: Sequence[str]) -> None:
        """Add texts to a keyword argument of `Columns`."""
        if texts:
            if _find_argument(self._find_columns(), keyword) is None:
                self.append(self._find_columns(), [f"{keyword}=[]"], are_keywords=True)
            self._extend(_find_argument(self._find_columns(), keyword), texts, f"`{keyword}`")

    def set_public_checksum(self, checksum: str) -> None:
        """Replace the checksum by which imports recognise the task's public values, if it has one."""
        origin = self.find_value("task_origin")
        if isinstance(origin, ast.Call) and (given := _find_argument(origin, "given")) is not None:
            self.replace(given, quote_text(checksum))

    def _extend(self, node: ast.expr | None, texts: Sequence[str], what: str) -> None:
        if not texts:
            return
        if not isinstance(node, ast.Tuple | ast.List):
            where = "" if node is None else f" in line {node.lineno}"
            raise TaskInvalid(f"add {', '.join(map(quote_text, texts))} at the end of {what}{where}")
        self.append(node, [*map(quote_text, texts)])

    def _weigh_classes(self, task: Task, growth: Growth) -> None:
        """Extend `class_weight`, so that each new class has the same total weight as the most frequent class.

        A new class gets the weight 1 if examples were not counted.
        """
        node = self.find_value("class_weight")
        weights = class_weight_of(task)
        if not (growth.classes and isinstance(weights, tuple) and isinstance(node, ast.Dict | ast.List | ast.Tuple)):
            return
        # `max` compares the pairs by their counts, and so gives the most frequent class's count and weight.
        top_count, top_weight = max(zip((growth.counts.get(name, 0) for name in task.labels), weights, strict=True))
        entries = []
        for name, count in growth.classes.items():
            # A class with few rows may be a typo, so it counts as if it had `MIN_CLASS_ROWS`.
            new_weight = top_count * top_weight / max(count, MIN_CLASS_ROWS) if top_count * top_weight * count else 1
            entry = repr(float(f"{new_weight:.3g}"))
            if isinstance(node, ast.Dict):
                entry = f"{quote_text(name)}: {entry}"
            entries.append(entry)
        self.append(node, entries)

    def _extend_thresholds(self, task: Task, growth: Growth) -> None:
        """Extend `class_thresholds`, so that each new class has a threshold in proportion to its examples.

        If examples were not counted, it gets the threshold of the most frequent class. All thresholds are written anew
        with a sum of about 1, because only their ratios decide, and those of the earlier classes have to stay.
        """
        node = self.find_value("class_thresholds")
        earlier = thresholds_of(task)
        if not (growth.classes and earlier and isinstance(node, ast.Dict | ast.List | ast.Tuple)):
            return
        top_count, top_threshold = max(zip((growth.counts.get(name, 0) for name in task.labels), earlier, strict=True))
        thresholds = dict(zip(task.labels, earlier, strict=True))
        for name, count in growth.classes.items():
            thresholds[name] = (
                top_threshold * max(count, MIN_CLASS_ROWS) / top_count if top_count and count else top_threshold
            )
        total = sum(thresholds.values())
        entries = [
            f"{quote_text(name)}: {min(float(f'{value / total:.3g}'), MAX_THRESHOLD)!r}"
            for name, value in thresholds.items()
        ]
        self.replace(node, "{" + ", ".join(entries) + "}")

    def _widen_output(self, task: Task, classes: int) -> None:
        """Give the last `Dense` layer one unit for each of the `classes`, if the file has the earlier number there."""
        calls = [node for node in ast.walk(self.tree) if isinstance(node, ast.Call)]
        layers = [call for call in calls if ast.unparse(call.func).rpartition(".")[2] == "Dense"]
        if layers and task.kind == "classification":
            units = _find_argument(max(layers, key=lambda call: (call.lineno, call.col_offset)), "units", 0)
            if (
                isinstance(units, ast.Constant)
                and units.value == count_outputs(task)
                # A single output is that of a yes or no, and is not replaced.
                and units.value not in (1, classes)
            ):
                self.replace(units, "len(labels)" if self.is_generated else str(classes))

    def _find_head_classes(self, head: str) -> ast.expr | None:
        node = self.find_value("labels")
        entries = zip(node.keys, node.values, strict=True) if isinstance(node, ast.Dict) else ()
        return next((classes for key, classes in entries if getattr(key, "value", None) == head), None)

    def _find_columns(self) -> ast.Call:
        node = self.find_value("columns")
        if not isinstance(node, ast.Call) or not ast.unparse(node.func).endswith("Columns"):
            raise TaskInvalid("change `columns` (docs/data.md#new-classes-and-columns)")
        return node

    def _find_column(self, name: str) -> ast.Call:
        for call in self._find_columns().args:
            if isinstance(call, ast.Call) and getattr(_find_argument(call, "name", 0), "value", None) == name:
                return call
        raise TaskInvalid(f"change the column {name} of `columns` in line {self._find_columns().lineno}")

    def _import_kinds(self, kinds: set[str]) -> None:
        imported = {one.name: one for line in self.tree.body if isinstance(line, ast.ImportFrom) for one in line.names}
        if "Columns" in imported:
            self.insert_after(imported["Columns"], "".join(f", {kind}" for kind in sorted(kinds - imported.keys())))


def count_outputs(task: Task) -> int:
    """Return the number of the model's outputs, or that of the labels if only a build would show it."""
    shapes = getattr(task, "shapes", None)
    return len(task.labels) if shapes is None else int(shapes.answer[-1])


def _find_argument(call: ast.Call, name: str, position: int | None = None) -> ast.expr | None:
    if position is not None and position < len(call.args):
        return call.args[position]
    return next((keyword.value for keyword in call.keywords if keyword.arg == name), None)
