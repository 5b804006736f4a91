"""Open a folder of logs for a task.

A *log* is a table of readings in the order of time, and a *window* is a stretch of it that makes one example. Each kind
of input has a `source.py` with these two functions, which `datasets/opening.py` loads by that name.
"""

from edgetrain.datasets.growth import Growth, find_table_growth
from edgetrain.datasets.holdout.train_test_split import own_test_set
from edgetrain.datasets.logs.forecast_source import ForecastSource
from edgetrain.datasets.logs.opening import open_logs
from edgetrain.datasets.logs.window_source import LogSource
from edgetrain.datasets.opening import Folder
from edgetrain.datasets.sources import ClientSource
from edgetrain.inputs.declarations import is_forecast
from edgetrain.tasks.base import Task


def open_source(task: Task, folder: Folder) -> ClientSource:
    """Return the windows of the logs in a folder, by client.

    For a forecast, a window's label is a later reading. The folder's options choose the test set (`hold_out`), and say
    whether rows of classes that the task lacks are skipped or refused.

    Raises:
        UsageError: the logs or the options do not fit the task.
    """
    options = folder.options
    logs = open_logs(folder, task)
    # The files already have a split for testing, so a test share above 0 that the user has chosen would be ignored.
    if logs.has_test and options.has_share and options.hold_out.share:
        raise own_test_set()
    make_source = ForecastSource if is_forecast(task) else LogSource
    return make_source(
        task,
        logs,
        options.hold_out,
        options.input_options,
        skips_new_classes=options.skips_new_classes,
    )


def find_growth(task: Task, folder: Folder) -> Growth:
    """Return the classes that the logs have and the task lacks, with their counts, for `edgetrain tasks update`."""
    return find_table_growth(task, open_logs(folder, task))
