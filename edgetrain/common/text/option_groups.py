"""Groups of data options, by their names in Python.

The command line needs them before it imports the kinds of input.
"""

from typing import Final

#: Those that choose the test set.
TEST_OPTIONS: Final = ("test_share", "test_clients")
#: Those that a kind's source gets as text, in `FolderOptions.input_options`.
INPUT_OPTIONS: Final = ("window", "hop", "ahead", "rate", "time_column", "sensors", "labels_from")
#: Those that say how the cells of a table are written, and how its file is read.
NOTATION: Final = ("encoding", "missing", "date_order", "decimal_mark")
READING: Final = (*NOTATION, "header", "no_header", "totals")
#: Those of `tasks new` that say how its sample is read, and all of its data options.
NEEDING_SAMPLE: Final = (
    *("labels_from", "learn", "client_column", "ignore_column", "keep_column"),
    *(name for name in READING if name != "missing"),
)
DESCRIBING: Final = (
    *("label_column", "classes", "bounds", "categories", "text_column", "missing"),
    *(name for name in INPUT_OPTIONS if name not in NEEDING_SAMPLE),
    *NEEDING_SAMPLE,
)
