"""`Result`: the model, the history and the report of a finished run, simulated or deployed.

A result has the final weights in memory. What is slow to get, such as the Keras model, the report and the clients'
personal models, is passed in as a function, and is fetched when it is first needed.

`sdk/runs/public.py` creates the result of a deployed run, and `sdk/simulation/outcome.py` that of a simulation. The
docstrings of `Result` are published in docs/reference/python.md. Terms:

- The *shared* model is the one that the run has trained. In a *personalised* run, each client also has a *personal*
  model of its own.
- A task's model is a Keras model, or trees (`spec.is_standalone`), or is defined by a *trainer*, the user's own
  training code. Only a trainer's result has an `Exporter`, which runs that code's `export`.
- A `ModelSource` describes a model to `save_model`, which writes any kind of model into a folder.
- `frozen` is the content of `model.tflite`, in which the weights are constants.
"""

import csv
import io
from collections.abc import Callable, Mapping
from copy import copy
from dataclasses import replace
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Unpack

import numpy as np
import numpy.typing as npt

from edgetrain import keys
from edgetrain.arguments.calls import word_for_python
from edgetrain.arguments.data_options import attach_options
from edgetrain.common.installation import install_command
from edgetrain.common.random_state import random_state_kept
from edgetrain.common.text.paths import from_home
from edgetrain.common.whole_files import is_stream, save_file, write_files
from edgetrain.contracts import TaskSpec
from edgetrain.contracts.baselines import Baselines
from edgetrain.contracts.learners import describe_missing_network
from edgetrain.contracts.metrics import means_words
from edgetrain.contracts.personal_choice import Choice
from edgetrain.contracts.trainers import without_keras
from edgetrain.contracts.verdicts import Verdict
from edgetrain.documents.runs import RunDocument
from edgetrain.errors import ExtraMissing, UsageError
from edgetrain.exporting.saved_files import HISTORY_FILE, REPORT_FILE
from edgetrain.federated.weights import encode
from edgetrain.models.evaluation.assessments import name_main_score
from edgetrain.tasks.base import Task

if TYPE_CHECKING:
    import keras
    from matplotlib.figure import Figure

    from edgetrain.arguments.argument_types import RowsLike, ThresholdsLike
    from edgetrain.arguments.keywords import PredictOptions
    from edgetrain.exporting.exports import Exporter
    from edgetrain.exporting.model_source import ModelSource
    from edgetrain.exporting.saving import FormatName
    from edgetrain.predicting.predictions import Predictions
    from edgetrain.sdk.models.coefficients import CoefficientTable
    from edgetrain.simulation.personal_models import PersonalModels


#: Sentences for the verdict after `for_client`: if the client's model is not the shared one, and if it is.
NOT_OF_CLIENT: Final = "It has no verdict of its own: the run's verdict, history and report describe the shared model."
OF_ALL_CLIENTS: Final = "The figures are those of all clients together."


# The decorator rewrites commands in the messages of public methods as Python calls.
@word_for_python()
class Result:
    """A finished run. `simulate` and `Run.wait` return it.

    Attributes:
        run: Everything that `edgetrain runs show --json` prints: the input, each round with its updates,
            and the published model.
    """

    def __init__(
        self,
        run: RunDocument,
        weights: Mapping[str, npt.NDArray[np.float32]],
        spec: TaskSpec,
        task: Callable[[], Task],
        report: Callable[[bool], str],
        frozen: bytes | None,
        own_models: "Callable[[], PersonalModels]",
        detector: bytes | None = None,
        exporter: "Exporter | None" = None,
        reference: bytes | None = None,
        open_source: "Callable[[], ModelSource] | None" = None,
    ) -> None:
        """Collect the parts of a result. Programs do not call this: `simulate` and `Run.wait` do.

        Args:
            run: The run's record, with its rounds.
            weights: The final model's trained weights by name.
            spec: The description of the task's program, as in `task.json`.
            task: Returns the task, for `keras_model`.
            report: Returns the report's HTML, with single examples or without.
            frozen: The version's `model.tflite`, if it has one.
            own_models: Returns the clients' personal models.
            detector: The file that describes a detector, if the model is one.
            exporter: For a task with its own trainer: runs its `export`.
            reference: The version's `reference.json`, by which predictions notice outliers.
            open_source: Returns the version's files, for `save` and `export`.
        """
        self._open_files = open_source
        # `for_client` sets this in a copy, whose `_trained` are then the client's weights. `_shared` stay the run's.
        self._client: str | None = None
        self._reference = {} if reference is None else {keys.REFERENCE_FILE: reference}
        self._detector = detector
        self._exporter = exporter
        # The files with which a trainer's `model.onnx` is run. The first `predict` exports them.
        self._runnable: dict[str, bytes] = {}
        self.run = run
        self._trained = weights
        self._own_models = own_models
        self._spec = spec
        self._task = task
        self._report = report
        self._frozen = frozen
        self._shared = weights

    def __repr__(self) -> str:
        if self._client is not None:
            return f"<Result of {self.run.run_id}: {self._own_models().describe(self._client).description}>"
        # The published model may be that of an earlier round than the last, and its metrics are shown.
        kept = last = self.run.rounds[-1]
        if self.run.model is not None:
            kept = next((one for one in self.run.rounds if one.round == self.run.model.round), last)
        metrics = ", ".join(f"{name} {value:.4g}" for name, value in kept.metrics.items())
        metrics += means_words(kept.metrics, self.client_means)
        verdict = None if self.run.model is None else self.run.model.verdict
        # If the run has also measured clients on which the model was not trained, that score comes first.
        if verdict is not None and (new := verdict.new_clients) is not None:
            name = name_main_score(new)
            metrics = f"{name} {new.scores[name]:.4g} for new clients; for known ones {metrics}"
        which = "" if kept is last else f", with the model of round {kept.round}"
        return f"<Result of {self.run.run_id} after {len(self.run.rounds)} rounds{which}: {metrics}>"

    def _repr_html_(self) -> str:
        """Show it in a notebook."""
        from edgetrain.runs.notebook_view import format_result

        verdict = self.verdict
        if self._client is not None and verdict is not None:
            return verdict._repr_html_()
        return format_result(self.run)

    @cached_property
    def weights(self) -> Mapping[str, npt.NDArray[Any]]:
        """The final model's weights by name. Those of a trainer include its frozen ones."""
        return self._trained if self._exporter is None else self._exporter.frozen.joined(self._trained)

    @property
    def history(self) -> dict[str, npt.NDArray[np.float64]]:
        """Each metric of the test set, the clients' `train_loss` and the `seconds`, as arrays by round.

        NaN: not measured.

        A personalised run also has `personal_` and `global_` before a metric's name: the means over the clients' own
        test sets, of their own models and of the global one. `client_means` names the metrics that are only means over
        clients. A trainer's `train_metrics` have their own names, after `train_` if a metric has the same.
        """
        rounds = self.run.rounds
        # The last round comes first, so that the metrics have its order. A round may lack some.
        names = dict.fromkeys(name for round_ in reversed(rounds) for name in round_.metrics)
        metrics = {name: np.array([round_.metrics.get(name, np.nan) for round_ in rounds]) for name in names}
        # A *spread* summarises one metric over the clients' own test sets. Only its mean is used here.
        for name in rounds[-1].personal_metrics:
            for prefix, spreads in (
                ("personal", [one.personal_metrics for one in rounds]),
                ("global", [one.client_metrics for one in rounds]),
            ):
                metrics[f"{prefix}_{name}"] = np.array(
                    [spread[name].mean if name in spread else np.nan for spread in spreads]
                )
        for name in dict.fromkeys(name for round_ in rounds for name in round_.train_metrics):
            column = f"train_{name}" if name in {*metrics, "train_loss", "seconds"} else name
            metrics[column] = np.array([round_.train_metrics.get(name, np.nan) for round_ in rounds])
        losses = [np.nan if round_.train_loss is None else round_.train_loss for round_ in rounds]
        return {**metrics, "train_loss": np.array(losses), "seconds": np.array([round_.seconds for round_ in rounds])}

    @property
    def client_means(self) -> tuple[str, ...]:
        """The metrics in `history` that are means over clients, as those of a trainer's `evaluate` are."""
        return tuple(dict.fromkeys(name for round_ in self.run.rounds for name in round_.client_means))

    @property
    def verdict(self) -> Verdict | None:
        """How good the model is: in words, with the counts of each class, and whether it `is_poor`.

        None if it was not measured.

        After `for_client`, it says which model the client has. It has figures only if that is the shared one.
        """
        shared = self.run.model.verdict
        if self._client is None:
            return shared
        personal_models = self._own_models()
        about = personal_models.describe(self._client)
        # The run's figures apply only if the client has chosen the run's model. With a strategy that personalises, the
        # choice `shared` means the strategy's model for this client, and not the run's.
        if shared is None or about.choice != "shared" or personal_models.settings.is_personal:
            return Verdict(is_poor=False, summary=f"{about.description} {NOT_OF_CLIENT}")
        return shared.model_copy(update={"summary": f"{about.description} {OF_ALL_CLIENTS} {shared.summary}"})

    @property
    def baselines(self) -> Baselines | None:
        """The comparison that shows what federating is worth, or None if it was not measured.

        It has the fields `pooled`, `federated`, `alone`, `new_client`, `personal`, `conclusion` and `advice`.
        """
        return self.run.baselines

    @property
    def importance(self) -> dict[str, float]:
        """For trees: each column's share of the gain of all splits, the largest first. It is empty for other models."""
        from edgetrain.models.runtime.learners import rank_columns

        return rank_columns(self._spec, self._trained)

    @property
    def coefficients(self) -> "CoefficientTable | None":
        """For a regression: its estimates with standard errors, intervals and p-values. It is None for other models."""
        from edgetrain.sdk.models.coefficients import CoefficientTable

        table = self.run.model.coefficients
        return None if table is None else CoefficientTable(table)

    @cached_property
    def report(self) -> str:
        """The run's report, a complete HTML page. It shows no single example."""
        return self._report(False)

    @cached_property
    def report_with_examples(self) -> str:
        """The report with the worst test examples, their inputs, and the ranking of clients. Do not hand it on."""
        return self._report(True)

    def for_client(self, client: str) -> "Result":
        """Return the result of a personalised run with one client's own model.

        Its `weights`, `keras_model`, `save` and `predict` use that model. In a run with `personal=True`, the first call
        trains it on this machine, from the client's examples.

        Args:
            client: The client's name in the data, or its id.

        Raises:
            UsageError: The run is not personalised, or has no such client.
            DataNotFound: The client was erased.
        """
        from edgetrain.datasets.owners import client_id
        from edgetrain.exporting.sources import remake_model_file

        personal = copy(self)
        personal._client = client_id(str(client))
        vars(personal).pop("weights", None)  # the copy may have the shared model's cached `weights`
        personal._trained = self._own_models().weights(personal._client, self._spec, self._shared)
        # `model.tflite` contains the weights, so the client needs its own.
        personal._frozen = (
            None if self._frozen is None else remake_model_file(self._frozen, self._spec, personal._trained)
        )
        # An attached `model.onnx` has the shared weights, so `attached` now returns an empty dict, and `export` runs
        # again.
        personal._exporter = self._exporter and replace(self._exporter, attached=dict)
        personal._runnable = {}
        return personal

    @property
    def personal_choice(self) -> Choice | None:
        """After `for_client` in a run with `personal=True`: whether the model is `shared`, `continued` or `alone`."""
        # `step` is the record of which model each client has chosen.
        if self._client is None or (step := self._own_models().step) is None:
            return None
        return step.chosen[self._client].choice

    def keras_model(self, model: Any = None) -> "keras.Model":
        """Return a new Keras model with the final weights. The model that you passed in is not changed.

        Args:
            model: The task's Keras model or its file, if this program did not import the task and it is not installed.

        Raises:
            TaskNotFound: The task is unknown here.
            UsageError: Its model is not the one that was trained.
        """
        from edgetrain.arguments.tasks import task_named
        from edgetrain.common.quiet import quiet

        if self._spec.trainer is not None:
            raise UsageError(without_keras(self._spec.task))
        if self._spec.is_standalone:
            raise UsageError(describe_missing_network(self._spec.task, self._spec.kind))
        task = self._task() if model is None else task_named(model, self._spec)
        # These imports load TensorFlow. `quiet` hides its messages, and the caller's random generators are restored.
        with quiet(), random_state_kept():
            from edgetrain.tasks.export.heads import separate_outputs
            from edgetrain.tasks.export.inlining import inline_our_layers
            from edgetrain.tasks.export.keras_files import keras_model

            # Edgetrain's own layers are replaced by plain Keras, and each head gets its own output.
            whole = inline_our_layers(keras_model(task, self._spec, self.weights, self._frozen))
            return separate_outputs(whole, self._spec.heads)

    def state_dict(self) -> dict[str, npt.NDArray[Any]]:
        """Return the weights of a task with its own trainer as its functions get them: all of them, in their own types.

        Raises:
            UsageError: The task has a Keras model.
        """
        return self._require_exporter().state_dict(self._trained)

    def save(
        self,
        folder: str | Path,
        format: "FormatName | None" = None,  # noqa: A002 (as the option of `models download`)
        *,
        columns: bool | None = None,
        images: str | Path | None = None,
    ) -> Path:
        """Write the model, `history.csv` and `report.html` into a folder, and return it.

        `edgetrain.predict` takes the folder. A regression also gets `coefficients.csv`.

        An earlier model in the folder is replaced. Files that Edgetrain has not written, or that you have changed,
        are never touched.
        What a trainer's `export` writes is in the subfolder `export`.
        A simulation's personal models go beside the folder, into `FOLDER-clients/CLIENT`.

        Args:
            folder: It is created if it is missing.
            format: `keras` adds `model.keras`, and `onnx` adds `model.onnx`.
                `int8` writes a detector that computes only with integers.
            columns: Whether `model.onnx` has one input for each column of a table. Default: if the model allows that.
            images: For `int8`: a folder of typical images. Default for a deployment's run: the task's.

        Raises:
            UsageError: The model has no such format, the folder cannot be written, or a file of yours is in the way.
            TaskInvalid: A trainer's `export` fails. The other files are saved.
        """
        from edgetrain.exporting.saving import Format, save_model

        wanted = Format(format or "files", columns, None if images is None else from_home(images))
        source = open_result(self)
        save_model(source, from_home(folder), wanted)
        # The run has personal models if it has measured them, or if imported clients (`functions`) trained in a run
        # with `personal`. `source.clients` has those that were saved.
        has_own_models = self.run.rounds[-1].personal_metrics or (self.run.input.personal and self.run.input.functions)
        if self._client is None and not source.clients and has_own_models:
            source.note("The folder has only the shared model: `for_client(NAME).save(FOLDER)` saves a client's own.")
        return from_home(folder)

    def export(self, folder: str | Path) -> None:
        """Write a trainer's files and `state_dict.safetensors`, and let its `export` write the subfolder `export`.

        If that subfolder has a `model.onnx`, `edgetrain.predict` takes the folder. `save` also writes the report, and
        takes any model.

        Args:
            folder: Where the files go. It is created if it is missing.

        Raises:
            UsageError: The task has no trainer, or the folder cannot be written.
            TaskInvalid: Its `export` fails.
        """
        from edgetrain.exporting.saving import Format, save_model

        # This only refuses a task without a trainer.
        self._require_exporter()
        # `clients={}` leaves out the personal models.
        save_model(replace(self._open_source(), clients={}), from_home(folder), Format())

    def _require_exporter(self) -> "Exporter":
        """Return the object that runs the trainer's `export`, or raise `UsageError` if the task has no trainer."""
        if self._spec.is_standalone:
            has = "a regression" if self._spec.is_regression else "trees"
            raise UsageError(f"task {self._spec.task} has {has}, and no trainer: use `save(FOLDER)` or `weights`")
        if self._exporter is None:
            raise UsageError(
                f"task {self._spec.task} has a Keras model, and no trainer: use `keras_model()` or `weights`, "
                "or `save(FOLDER)`"
            )
        return self._exporter

    def _open_source(self) -> "ModelSource":
        """Return the model as `save_model` takes it: the shared one, or after `for_client` that of the client."""
        from edgetrain.exporting.sources import personalize

        assert self._open_files is not None, "a finished run has a version"  # noqa: S101
        shared = self._open_files()
        if self._client is None:
            return shared
        describe = partial(self._own_models().describe, self._client)
        return personalize(shared, self._client, lambda _: self._trained, describe)

    def predict(
        self,
        rows: "RowsLike",
        *,
        thresholds: "ThresholdsLike | None" = None,
        explain: bool = False,
        **options: "Unpack[PredictOptions]",
    ) -> "Predictions":
        """Apply the final model to raw input, as `edgetrain.predict` does. A trainer has to export a `model.onnx`.

        Args:
            rows: The input, as for `edgetrain.predict`.
            thresholds: As in `edgetrain.predict`.
            explain: As in `edgetrain.predict`.
            **options: The data options of `edgetrain.predict`.
        """
        from edgetrain.models.scoring.chosen_thresholds import name_chosen_thresholds
        from edgetrain.predicting.answering import predict_from_files

        rows = attach_options(rows, options)
        if thresholds is not None:
            # A single number is the threshold of the rare class. The files below include no manifest that would name
            # that class, so it is looked up in the verdict.
            verdict = self.run.model.verdict
            assessment = None if verdict is None else verdict.assessment
            thresholds = name_chosen_thresholds(
                self._spec, thresholds, None if assessment is None else assessment.rare_class
            )
        # The prediction gets the files of a version in memory, by their names. A trainer's are exported once.
        if self._exporter is not None:
            self._runnable = self._runnable or self._exporter.runnable(lambda: self._trained)
            return predict_from_files(self._runnable | self._reference, rows, thresholds, explain=explain)
        if self._frozen is None:
            raise UsageError(f"this version of task {self._spec.task} has no {keys.MODEL_FILE}")
        files = {
            keys.MODEL_FILE: self._frozen,
            keys.SPEC_FILE: self._spec.model_dump_json().encode(),
            **self._reference,
        }
        if self._spec.is_standalone:  # a forest's tensors are passed in the file of weights
            files[keys.WEIGHTS_FILE] = encode(self._trained)
        if self._detector is not None:
            files[keys.DETECTOR_FILE] = self._detector
        return predict_from_files(files, rows, thresholds, explain=explain)

    def plot(self, path: str | Path | None = None) -> "Figure":
        """Draw the task's score and the losses by round. A notebook shows the returned figure.

        Args:
            path: A file to save it to, such as `rounds.png` or `rounds.svg`.

        Raises:
            ExtraMissing: Matplotlib is not installed.
            UsageError: The file cannot be written.
        """
        try:
            from edgetrain.runs.history_plot import history_figure
        except ModuleNotFoundError as error:
            raise ExtraMissing(f"a plot needs {error.name}, which is not installed: {install_command()}") from error
        figure = history_figure(self.history, self._spec.metrics, self.run.run_id, self.client_means)
        if path is not None:
            _save_figure(figure, from_home(path))
        return figure

    def save_history(self, path: str | Path) -> None:
        """Write `history` as CSV, with one line for each round.

        Args:
            path: The file to write.

        Raises:
            UsageError: The file cannot be written.
        """
        save_file(from_home(path), format_history(self))


def open_result(result: Result) -> "ModelSource":
    """Return a result's model as `save_model` takes it, with the run's history and report among its files.

    A source's `stage` writes its files into a folder.
    """
    source = result._open_source()

    def stage(folder: Path) -> None:
        source.stage(folder)
        # A report that is cached already is used. Reading the property `report` would cache it now, and so keep a
        # simulation's page from before its baselines were measured.
        page = vars(result).get("report") or result._report(False)
        write_files(folder, {REPORT_FILE: page.encode(), HISTORY_FILE: format_history(result)})

    return replace(source, stage=stage)


def format_history(result: Result) -> bytes:
    """Return a result's history as CSV, with one line for each round."""
    history = result.history
    table = csv.writer(text := io.StringIO())
    table.writerow(["round", *history])
    for round_, *values in zip(result.run.rounds, *history.values(), strict=True):
        table.writerow([round_.round, *("" if np.isnan(value) else float(value) for value in values)])
    return text.getvalue().encode()


def _save_figure(figure: "Figure", path: Path) -> None:
    """Write a figure in the format of the file's extension. A file without one gets `.png`, as from Matplotlib."""
    # A stream, such as /dev/stdout, or a folder keeps its name.
    file = path if path.suffix or is_stream(path) or path.is_dir() else path.with_suffix(".png")
    try:
        figure.savefig(body := io.BytesIO(), format=file.suffix.removeprefix(".") or "png", dpi=150)
    except ValueError as error:
        raise UsageError(f'{path} cannot be written ({error}): expected a file such as plot("rounds.png")') from error
    save_file(file, body.getvalue())
