"""Open a folder of logs for a task."""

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
    """Return the windows of the logs in a folder."""
    options = folder.options
    logs = open_logs(folder, task)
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
    """Return the classes that the logs have, and the task lacks."""
    return find_table_growth(task, open_logs(folder, task))
