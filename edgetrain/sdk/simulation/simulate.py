"""`edgetrain.simulate(...)`: execute a whole run in one call, and return its result.

Each of its steps has a module here, in this order: `settings`, `preparing`, `rounds`, `outcome` and `finishing`.

`settings` checks the arguments, `preparing` builds the task and imports its data, and `rounds` trains. `outcome` reads
what was published, and `finishing` adds the baselines and saves the result.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from os import PathLike
from pathlib import Path
from typing import Any, Literal, Never, Unpack

from edgetrain.arguments.argument_types import DataLike, TaskLike, TestLike
from edgetrain.arguments.calls import word_for_python
from edgetrain.arguments.given import gather_arguments, refuse_unnamed, select_arguments
from edgetrain.arguments.keywords import SimulateOptions
from edgetrain.common.cores import limited_to
from edgetrain.common.reporter import Notes, Reporter, choose_reporter
from edgetrain.contracts.learners import Linear
from edgetrain.datasets.option_fields import DATA_OPTIONS
from edgetrain.documents.runs import RoundDocument
from edgetrain.inputs.base import InputSettings
from edgetrain.inputs.tables.parsed_files import keep_parsed_files
from edgetrain.sdk.runs.results import Result
from edgetrain.sdk.simulation.finishing import finish_run
from edgetrain.sdk.simulation.outcome import read_outcome
from edgetrain.server.validation.combinations import find_network_reason
from edgetrain.simulation.kept_files import claim_folder
from edgetrain.simulation.preparing import prepare_run
from edgetrain.simulation.rounds import execute_rounds
from edgetrain.simulation.settings import check_effort, check_run_options, choose_kept_folder
from localcloud.system import allow_many_files


# The decorator makes errors and notes name arguments (`rounds=5`) and not options (`--rounds 5`).
@word_for_python()
def simulate(
    task: TaskLike,
    *_unnamed: Never,
    data: DataLike | None = None,
    test: TestLike | str | PathLike[str] | None = None,
    test_share: float | None = None,
    test_clients: str | float | Sequence[str] | None = None,
    clients: int | None = None,
    alpha: float | None = None,
    labels: Sequence[str] | Mapping[str, Sequence[str]] | None = None,
    kind: Literal["classification", "multilabel", "regression"] | None = None,
    class_weight: Mapping[Any, float] | Literal["balanced"] | None = None,
    thresholds: Mapping[Any, float] | None = None,
    learner: Linear | None = None,
    input_kind: InputSettings | None = None,
    program_batch: int | None = None,
    label_column: str | Sequence[str] | None = None,
    event_column: str | None = None,
    client_column: str | None = None,
    text_column: Sequence[str] | str | None = None,
    window: str | None = None,
    hop: str | None = None,
    ahead: str | None = None,
    rate: str | float | None = None,
    time_column: str | None = None,
    sensors: Sequence[str] | str | None = None,
    labels_from: str | None = None,
    model: str | None = None,
    seed: int = 0,
    strategy: Any = None,
    save: str | Path | None = None,
    folder: str | Path | None = None,
    baselines: bool | None = None,
    cores: int | None = None,
    processes: int | None = None,
    on_round: Callable[[RoundDocument], None] | None = None,
    progress: bool | Reporter = True,
    say: Callable[[str], None] | None = None,
    **options: Unpack[SimulateOptions],
) -> Result:
    """Run a federation on this machine, without a cloud.

    It gives the same model as a deployed run with the same data and options.

    Args:
        task: A Keras model or a function that builds one,
            a task's name or file (also with a trainer in any framework), or a `Task`.
        data: `{client: (x, y)}` or a list of such pairs; DataFrames in their place; one `(x, y)` or DataFrame,
            which is divided; a table's file; a folder; or `DataOptions`. Default: the task's own data.
            For a trainer with `read`: a folder with one subfolder for each client, or `{client: folder}`.
        test: The test set, `(x, y)` or a DataFrame; for a trainer with `read`, a folder. Default:
            a share of each client's examples.
        test_share: That share. Default: 0.1; for a trainer with `read`, 0.2 as at sites.
        test_clients: Test on whole clients instead, which do not train: about this share of them,
            or those with these names.
        clients: The number of clients among which data without owners are divided. Default: 20.
        alpha: Dirichlet's alpha for that division. Default: 0.3.
        labels: The names of a Keras model's classes, in the order of its outputs;
            for several heads, a dict of them. Default: the sorted names in the data, or numbers.
        kind: What a Keras model learns, if its loss does not show that; or what a new task learns from data in memory.
        class_weight: The weights of a Keras model's classes in the loss, by name or number, or `balanced`.
        thresholds: Those of a Keras model's classes, such as `{"fails": 0.04}`.
            The largest probability / threshold wins.
        learner: `edgetrain.Linear()` computes a Keras model's last layer from sums.
        input_kind: What a Keras model takes, such as `edgetrain.inputs.Sound()`.
        program_batch: How many examples a Keras model computes at once. Default: 20.
            With `BatchNormalization`, set it to `batch_size`.
        label_column: A table's column with the labels, or several. Default: `label`.
        event_column: For survival: the column that says whether the label's time has ended with the event.
            `y` in `(x, y)` then has a time and an event for each row.
        client_column: A table's column with the client of each row.
        text_column: For a new task: a table's columns of free text, which a pretrained encoder reads.
        window: For a new task from logs or sound: the length of an example, such as `"2.56s"` or `"30rows"`.
        hop: The time from one window to the next. Default: half a window, and less for a forecast.
        ahead: For a new task from logs: forecast the label column this far ahead, such as `"1h"`.
        rate: The rows per second of logs without times. A new task resamples other logs to it.
        time_column: The column with the times of logs. Default: detected.
        sensors: For a new task: the sensors that make one log, as its files or a column name them. Default: detected.
        labels_from: Where the class of each image, sound or log is: `folders`, `names`, a table,
            or a pattern. Default: detected.
        model: One of the task's models. Default: the first; for `detection`, the one that suits the images.
            For a new task from images: `efficientnet`, `mobilenet`, `dinov2` or `small`; from sound:
            `whisper` or `small`; from tables, DataFrames or arrays: `trees` or `network`.
            These get trees, unless they have public values, or an option needs a network.
            With free text: `minilm`, which is the default, `multilingual` or `hashing`.
        seed: The seed of the division, the test set, the clients' selection and the order of their examples.
        strategy: A strategy's name, a file with your own, or the field `strategy` of a run's input. Default:
            usually `fedavg`.
        save: A folder for the model and its report, as `Result.save` writes it. Default: no file is kept.
            The clients' own models go beside it.
        folder: In place of `save`: a new or empty folder that also gets the data,
            and all records and updates of each round.
        baselines: Whether to compare the run with all data in one place, each client alone, and new clients. Default:
            for generated tasks on tables or frozen backbones, without privacy.
        cores: The most cores that the rounds use. Default: all.
        processes: The most processes that train clients. They share the cores. Default:
            one for each core, unless the work is light.
        on_round: Called with each finished round.
        progress: Whether notes and a progress bar are shown on standard error.
        say: Receives the notes instead.
        **options: The run's other options, such as `rounds`, `clients_per_round` and `epochs`; and those of
            `DataOptions`, such as `test_last` and `ignore_column`.

    Raises:
        UsageError: An argument is invalid; the message shows a right one.
        EdgetrainError: The task cannot be built, or the run fails.

    Examples:
        >>> parts = edgetrain.partition(x, y, clients=10, alpha=1.0)
        >>> result = edgetrain.simulate(keras_model, data=parts, test=(test_x, test_y), rounds=5)
        >>> bool(result.history["accuracy"][-1] > 0.85)
        True
        >>> result.keras_model().predict(test_x, verbose=0).shape
        (297, 10)
    """
    # This picks the parameters that describe the task and its data, which is why most are not named again below. It
    # has to come first, while the parameters are the only local names.
    parameters = select_arguments(locals())
    # `_unnamed` exists only to explain a call like Keras's `fit(x, y)`. The message completes this beginning of a call.
    refuse_unnamed(_unnamed, "simulate(keras_model")
    reporter = choose_reporter(progress if say is None else Notes(say))
    run_options = {**options, "seed": seed, "strategy": strategy}
    # `options` has those of the run and those of the data. This moves the second kind out of `run_options`.
    data_options = {name: run_options.pop(name) for name in DATA_OPTIONS if name in options}

    # What needs no task is checked now, because building and importing may take minutes. `checked` is a run's input
    # with placeholders for the task.
    checked = check_run_options(run_options, reporter)
    kept_folder = choose_kept_folder(save, folder)
    check_effort(processes=processes, cores=cores, baselines=baselines)
    given = gather_arguments(**parameters, **data_options, network_reason=find_network_reason(checked))

    allow_many_files()  # a robust rule opens all updates of a round
    with ExitStack() as stack:
        # A claimed folder is locked against other simulations. It gets the model, and with `folder=` also all records.
        claimed = None
        if kept_folder is not None:
            claimed = stack.enter_context(claim_folder(kept_folder, keeps_records=folder is not None))
        stack.enter_context(limited_to(cores))
        # Tables are read more than once, and are parsed only the first time.
        stack.enter_context(keep_parsed_files())
        run = prepare_run(stack, given, run_options, checked, claimed, reporter)
        with execute_rounds(run, processes, on_round, reporter) as published:
            outcome = read_outcome(run, published, reporter)
        result, save_error = finish_run(run, outcome, claimed, baselines, reporter)
    # An error within the block would remove the file of a task that this call has generated. A run that has only
    # failed to save its model keeps that file.
    if save_error is not None:
        raise save_error
    return result
