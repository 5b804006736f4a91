"""Groups of data options, by their names in Python.

A *data option* says how the user's files become examples: `label_column` is `--label-column` on the command line. The
*reading options* among them say how a table is written, and `DECLARATIONS` has their declarations by name.

The groups are here, and not with the kinds of input (tables, logs, images and so on), because the command line needs
them before it imports any of those. The order of a group is that of `--help` and of messages.
"""

from collections.abc import Iterable
from typing import Final

from edgetrain.common.reading_options import DECLARATIONS


def _put_first(first: tuple[str, ...], names: Iterable[str]) -> tuple[str, ...]:
    """Return the names in `first`, followed by the other `names` in their own order."""
    return (*first, *(name for name in names if name not in first))


#: The options that choose the test set.
TEST_OPTIONS: Final = ("test_share", "test_clients", "sources")
#: The options that only some kinds of input have. Their readers get them as text, in `FolderOptions.input_options`.
INPUT_OPTIONS: Final = ("window", "hop", "ahead", "rate", "time_column", "sensors", "labels_from")

#: The reading options that say how the cells of a table are written.
NOTATION: Final = _put_first(("encoding",), (name for name, option in DECLARATIONS.items() if option.is_notation))
#: All reading options.
READING: Final = _put_first(NOTATION, DECLARATIONS)
#: The reading options of a site's policy, in the order in which they are stored. It has `header = false` for
#: `--no-header`.
POLICY_READING: Final = _put_first(("encoding", "header"), (name for name in DECLARATIONS if name != "no_header"))
#: The reading options that `POST /predictions` takes in its query string.
QUERY_READING: Final = tuple(name for name, option in DECLARATIONS.items() if option.query_help is not None)

#: The options that say how the input of a prediction is read, be it a table or a log.
PREDICTING: Final = (*READING, "time_column", "rate")
#: The options that say how labelled files are read for an existing model.
MEASURING: Final = ("labels_from", "label_column", "event_column", "client_column", "sources", *PREDICTING)
#: The options of `tasks new` that need `--sample`, a small file or folder of example data. `missing` needs none: its
#: texts, which stand for a missing value, are written into the task's file.
NEEDING_SAMPLE: Final = (
    *("labels_from", "learn", "client_column", "ignore_column", "keep_column"),
    *(name for name in READING if name != "missing"),
)
#: All data options of `tasks new`.
DESCRIBING: Final = (
    *("label_column", "event_column", "classes", "bounds", "categories", "text_column", "missing"),
    *(name for name in INPUT_OPTIONS if name not in NEEDING_SAMPLE),
    *NEEDING_SAMPLE,
)
