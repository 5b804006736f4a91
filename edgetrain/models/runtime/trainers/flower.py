"""Wrap a `ClientApp` or a `NumPyClient` of Flower as a trainer, so that it runs unchanged (docs/own_trainer.md).

`from_flower` returns the functions that a trainer's file has to define. Edgetrain learns from the signature of `train`
which settings it uses, so the wrappers get made-up signatures (`_sign`). Flower itself is never imported here.

A *trainer* is a user's own training code, with the functions `initial_weights`, `train` and `evaluate`. Its weights are
a dict of arrays by name. Flower's are often a list, whose positions `numbered` turns into names. `like` checks that
returned weights have the given names and shapes. *Settings* are the values that Edgetrain passes by keyword, such as
`epochs` or `round` (`PARAMETERS`). A `Config` turns them into Flower's config: its `parameters` are the settings that
it needs, and `values` returns its entries. `Misused` reports a mistake in the user's code.
"""

import inspect
import re
import warnings
from collections.abc import Callable, Mapping, Sequence
from itertools import takewhile
from pathlib import Path
from typing import Any, Final

from edgetrain.common.array_types import Array
from edgetrain.contracts.trainers import DP_SGD, EXAMPLES, PARAMETERS
from edgetrain.models.runtime.trainers.arrays import like
from edgetrain.models.runtime.trainers.calls import Misused
from edgetrain.models.runtime.trainers.flower_apps import App, Node, is_client_app
from edgetrain.models.runtime.trainers.flower_configs import Config, Given, Values, file_beside_caller, run_config_of
from edgetrain.models.runtime.trainers.nameless import numbered
from edgetrain.models.runtime.trainers.parameters import Parameter, parameters_of
from edgetrain.models.runtime.trainers.supplied import SUPPLIED, Supplied

#: The entries of a training's metrics that are taken as its loss, the first that is there.
LOSSES: Final = ("train_loss", "loss")
#: A metric -> its usual names in apps, such as `eval_acc`.
USUAL: Final = {
    name: re.compile(rf"((eval|test|val|valid|validation)[-_])?{ending}")
    for name, ending in (("loss", "(log_?)?loss"), ("accuracy", "acc(uracy)?"))
}
Function = Callable[..., Any]


def from_flower(
    client: Function,
    initial: Callable[[], Any],
    *,
    config: Given = None,
    metrics: Sequence[str] | Mapping[str, str] | None = ("accuracy",),
    evaluate_config: Given = None,
    run_config: str | Path | Values | None = None,
    overrides: Given = None,
    node_config: Values | None = None,
) -> tuple[Function, Function, Function]:
    """Return `initial_weights, train, evaluate` for a task's file, which call an unchanged client of Flower.

    Args:
        client: A `ClientApp`, which loads its own data. Or
            a function that returns the `NumPyClient` for the examples `x, y`, or for the `data` of the file's `read`.
            Its further parameters, such as `epochs=1`, are those of a `train`.
        initial: Returns the first parameters: a list, or a dict or an `ArrayRecord`, whose names the weights then have.
        config: What the server would send as the config; or a function that returns it.
            Its parameters are those of a `train`, `server_round` and `run_config`.
        metrics: The metrics to take from an evaluation; or their names here -> the client's.
            None for a `ClientApp` that has none.
        evaluate_config: Replaces `config` in evaluations.
        run_config: A `ClientApp`'s run configuration; or the path of its `pyproject.toml`,
            which has to be among the file's `files`.
        overrides: Replaces entries of `run_config`, as Flower's `--run-config` does.
            It may be a function, as `config` may.
        node_config: Further entries of a `ClientApp`'s `node_config`, the same for all clients.
    """
    if isinstance(metrics, str):
        raise Misused(f"metrics is {metrics!r}: expected a list of names, or a dict")
    names = dict(metrics) if isinstance(metrics, Mapping) else {name: name for name in metrics or ()}
    metric_names = tuple(name for name in names if name != "loss")
    train_config = Config("config", config)
    of_evaluate = train_config if evaluate_config is None else Config("evaluate_config", evaluate_config)
    if is_client_app(client):
        run_config_source = file_beside_caller(run_config) if isinstance(run_config, str | Path) else run_config or {}
        run_values = run_config_of(run_config_source)
        app = App(client, run_values, Config("overrides", overrides), node_config or {})
        train, evaluate = _of_app(app, initial, train_config, of_evaluate, names)
        run_config_file = run_config_source if isinstance(run_config_source, Path) else None
        supplied = Supplied(metric_names, _reader(evaluates=metrics is not None), run_config_file, run_values)
    elif metrics is None or (run_config, overrides, node_config) != (None, None, None):
        raise Misused(
            f"the client is a {type(client).__name__}: expected a ClientApp with run_config, overrides, "
            "node_config or metrics=None"
        )
    else:
        train, evaluate = _of_numpy_client(client, train_config, of_evaluate, names)
        supplied = Supplied(metric_names)

    def initial_weights() -> Any:
        first = initial()
        # Flower's class is recognised by its name, so that Flower need not be imported.
        if type(first).__name__ == "ArrayRecord":
            return {name: array.numpy() for name, array in first.items()}
        return numbered(first) if isinstance(first, list | tuple) else first

    _sign(initial_weights, initial, [], {})
    # `supplied.py` reads this attribute after the user's file has run, and defines `metrics` and `read` from it.
    vars(train)[SUPPLIED] = vars(evaluate)[SUPPLIED] = supplied
    return initial_weights, train, evaluate


def _of_app(
    app: App, initial: Function, of_train: Config, of_evaluate: Config, names: Mapping[str, str]
) -> tuple[Function, Function]:
    """Return `train` and `evaluate`, which also report their numbers of examples."""

    def train(weights: dict[str, Array], node: Node, **settings: Any) -> Any:
        reply = app.call("train", weights, node, of_train, settings)
        if len(reply.arrays) != 1:
            raise Misused(f"the ClientApp's train replies with {len(reply.arrays)} ArrayRecords: expected one")
        (arrays,) = reply.arrays
        # An app that works with a list replies with the names "0", "1" and so on. They are replaced by the weights' own
        # names, in order.
        if list(arrays) == list(numbered(list(weights.values()))):
            arrays = dict(zip(weights, arrays.values(), strict=True))
        return like("the ClientApp's train", arrays, weights), _report(reply.metrics) | {EXAMPLES: reply.examples}

    def evaluate(weights: dict[str, Array], node: Node, **settings: Any) -> dict[str, Any]:
        reply = app.call("evaluate", weights, node, of_evaluate, settings)
        return _chosen(reply.metrics, {"loss": "loss", **names}) | {EXAMPLES: reply.examples}

    data = [Parameter(name, Parameter.POSITIONAL_ONLY) for name in ("weights", "data")]
    # An app's messages always carry the round, so both functions ask for it.
    number = {"round": Parameter("round", Parameter.KEYWORD_ONLY, default=1)}
    _sign(train, initial, data, app.overrides.parameters | of_train.parameters | number)
    _sign(evaluate, initial, data, of_evaluate.parameters | number)
    return train, evaluate


def _reader(*, evaluates: bool) -> Function:
    """Return the trainer's `read` for an app.

    The app loads its data itself, so `read` returns only a `Node`, which identifies the client and its folder. If the
    app does not evaluate, it returns None for the test set.
    """

    def read(folder: Path, split: str, client: str, client_number: int | None, client_count: int | None) -> Node | None:
        return Node(folder, client, client_number, client_count) if evaluates or split == "train" else None

    return read


def _of_numpy_client(
    client: Function, of_train: Config, of_evaluate: Config, names: Mapping[str, str]
) -> tuple[Function, Function]:
    """Return `train` and `evaluate`, which pass on `x, y` or `data` as they get them."""
    # The client's first one or two positional parameters take the examples: `data`, or `x, y`. A parameter with the
    # name of a setting ends them.
    leading = list(inspect.signature(client).parameters.values())[:2]
    examples = list(takewhile(lambda one: one.kind < one.KEYWORD_ONLY and one.name not in PARAMETERS, leading))
    of_client = parameters_of("client", client, ("x", "y") if len(examples) != 1 else ("data",))

    def train(weights: dict[str, Array], *data: Any, **settings: Any) -> Any:
        fit = _unwrapped(client(*data, **{name: settings[name] for name in of_client})).fit
        # The empty dict is the run configuration, which only a `ClientApp` has.
        returned = fit(list(weights.values()), of_train.values(settings, {}))
        arrays, count, report = _three("fit", fit, returned, "parameters")
        if not isinstance(arrays, Sequence) or len(arrays) != len(weights):
            shown = f"{len(arrays)} arrays" if isinstance(arrays, Sequence) else type(arrays).__name__
            raise Misused(f"fit returns {shown}: expected a list of {len(weights)} arrays", fit)
        if count != len(data[0]):
            warnings.warn(
                "fit returns another number of examples than it has got, by which the update is weighted", stacklevel=1
            )
        try:
            return like("fit", dict(zip(weights, arrays, strict=True)), weights), _report(report)
        except Misused as error:
            # The error is raised again with `fit` as the function at fault, so that its message names the user's line.
            raise Misused(str(error), fit) from error

    def evaluate(weights: dict[str, Array], *data: Any, **settings: Any) -> dict[str, Any]:
        # An evaluation passes no settings to `client`, so its parameters keep their defaults.
        measure = _unwrapped(client(*data)).evaluate
        returned = measure(list(weights.values()), of_evaluate.values(settings, {}))
        loss, _, report = _three("evaluate", measure, returned, "loss")
        return {"loss": loss, **_chosen(report, names, measure)}

    first = [Parameter("_weights", Parameter.POSITIONAL_ONLY), *examples]
    _sign(train, client, first, of_train.parameters | of_client)
    _sign(evaluate, client, first, of_evaluate.parameters)
    return train, evaluate


def _sign(function: Function, wrapped: Function, first: Sequence[Parameter], settings: Mapping[str, Parameter]) -> None:
    """Give a function the parameters `first`, followed by the `settings` as keywords.

    Messages about it name the line of the `wrapped` function.
    """
    for name, parameter in settings.items():
        if parameter.default is Parameter.empty:
            raise Misused(f"the parameter {name} needs a default, which an evaluation uses")
    rest = [parameter.replace(kind=Parameter.KEYWORD_ONLY) for parameter in settings.values()]
    # `inspect.signature` returns `__signature__`, and error messages follow `__wrapped__` to the user's line.
    vars(function).update(__wrapped__=wrapped, __signature__=inspect.Signature([*first, *rest]))


def _report(metrics: Values) -> dict[str, Any]:
    """Return the metrics of a training, with its loss under that name."""
    loss = next(({"loss": metrics[name]} for name in LOSSES if name in metrics), {})
    # In a trainer's report, these two names declare its number of examples and its steps of DP-SGD, so a client's
    # metrics must not set them.
    return {name: value for name, value in metrics.items() if name not in (EXAMPLES, DP_SGD)} | loss


def _chosen(metrics: Values, names: Mapping[str, str], function: Function | None = None) -> dict[str, Any]:
    """Return the client's metrics under the task's names. `names` maps each of these to the client's name.

    The loss and the accuracy are also found under a usual name, such as `eval_acc`, if there is only one.
    """
    chosen = {}
    for task_name, client_name in names.items():
        if client_name in metrics:
            matches = [client_name]
        else:
            matches = [name for name in metrics if client_name in USUAL and USUAL[client_name].fullmatch(name)]
        if len(matches) != 1:
            raise Misused(
                f"evaluate returns the metrics {list(metrics)}: "
                f"expected {client_name}, or others in from_flower(metrics=...), such as "
                f'{{"{task_name}": "ITS_NAME"}}',
                function,
            )
        chosen[task_name] = metrics[matches[0]]
    return chosen


def _unwrapped(client: Any) -> Any:
    """Return the `NumPyClient`, also for the result of its `to_client()`."""
    client = getattr(client, "numpy_client", client)
    if not callable(getattr(client, "fit", None)):
        raise Misused(f"the client is {type(client).__name__}: expected a NumPyClient, with fit and evaluate")
    return client


def _three(what: str, method: Function, returned: Any, first: str) -> tuple[Any, Any, Values]:
    """Check that a `NumPyClient`'s method has returned its result, a number of examples and a dict of metrics."""
    match returned:
        case (result, examples, Mapping() as report):
            return result, examples, report
    raise Misused(f"{what} returns {type(returned).__name__}: expected {first}, number of examples, metrics", method)
