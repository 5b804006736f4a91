"""A trainer's three functions for a `NumPyClient` of Flower, which is known only by its methods."""

import inspect
import warnings
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from edgetrain.runtime.trainers.arrays import Array, like
from edgetrain.runtime.trainers.calls import Misused
from edgetrain.runtime.trainers.nameless import numbered
from edgetrain.runtime.trainers.parameters import FIRST, Parameter, parameters_of

#: The entries of `fit`'s metrics that are taken as the training loss.
LOSSES: Final = ("train_loss", "loss")
#: Flower's name for the parameter `round`.
SERVER_ROUND: Final = "server_round"
Function = Callable[..., Any]


def from_flower(
    client: Function,
    initial: Callable[[], Any],
    *,
    config: Mapping[str, Any] | Callable[..., Mapping[str, Any]] | None = None,
    metrics: Sequence[str] | Mapping[str, str] = ("accuracy",),
) -> tuple[Function, Function, Function]:
    """Return `initial_weights, train, evaluate` for a task's file, which call an unchanged `NumPyClient` of Flower.

    Args:
        client: Returns the `NumPyClient` for the examples `x, y`. Further parameters, such as `epochs=1`, are those of a `train`.
        initial: Returns the first parameters, as a list, or as a dict whose names the weights then have.
        config: What `fit` and `evaluate` get as their config; or a function that returns it, with parameters as `client` has them,
            or with `server_round`.
        metrics: The metrics to take from `evaluate`, as the file's `metrics` names them; or these names -> the client's.
    """
    config_of = config if callable(config) else lambda: dict(config or {})
    if SERVER_ROUND in inspect.signature(config_of).parameters:
        config_of = _with_round(config_of)
    of_client, of_config = parameters_of("client", client, FIRST[1:]), parameters_of("config", config_of, ())
    taken = of_config | of_client
    for name, parameter in taken.items():
        if parameter.default is Parameter.empty:
            raise Misused(f"the parameter {name} needs a default, which an evaluation uses")
    names = dict(metrics) if isinstance(metrics, Mapping) else {name: name for name in metrics}

    def initial_weights() -> Any:
        first = initial()
        return numbered(first) if isinstance(first, list | tuple) else first

    def train(weights: dict[str, Array], x: Array, y: Array, **settings: Any) -> Any:
        fit = _unwrapped(client(x, y, **{name: settings[name] for name in of_client})).fit
        returned = fit(list(weights.values()), config_of(**{name: settings[name] for name in of_config}))
        arrays, examples, report = _three("fit", fit, returned, "parameters")
        if not isinstance(arrays, Sequence) or len(arrays) != len(weights):
            shown = f"{len(arrays)} arrays" if isinstance(arrays, Sequence) else type(arrays).__name__
            raise Misused(f"fit returns {shown}: expected a list of {len(weights)} arrays", fit)
        if examples != len(x):
            warnings.warn(
                "fit returns another number of examples than x has, by which the update is weighted", stacklevel=1
            )
        try:
            trained = like("fit", dict(zip(weights, arrays, strict=True)), weights)
        except Misused as error:
            raise Misused(str(error), fit) from error
        loss = next(({"loss": report[name]} for name in LOSSES if name in report), {})
        return trained, loss | ({"steps": report["steps"]} if "steps" in report else {})

    def evaluate(weights: dict[str, Array], x: Array, y: Array) -> dict[str, Any]:
        measure = _unwrapped(client(x, y)).evaluate
        loss, _, report = _three("evaluate", measure, measure(list(weights.values()), config_of()), "loss")
        if missing := [name for name in names.values() if name not in report]:
            raise Misused(
                f"evaluate returns the metrics {list(report)}: expected {missing[0]}, or others in from_flower(metrics=...)",
                measure,
            )
        return {"loss": loss, **{ours: report[theirs] for ours, theirs in names.items()}}

    first = [Parameter(name, Parameter.POSITIONAL_ONLY) for name in FIRST]
    rest = [parameter.replace(kind=Parameter.KEYWORD_ONLY) for parameter in taken.values()]
    # Messages name the line of the wrapped function.
    vars(initial_weights).update(__wrapped__=initial, __signature__=inspect.Signature())
    vars(train).update(__wrapped__=client, __signature__=inspect.Signature([*first, *rest]))
    vars(evaluate).update(__wrapped__=client, __signature__=inspect.Signature(first))
    return initial_weights, train, evaluate


def _with_round(config: Function) -> Function:
    """Return `config` with `round` in place of its parameter `server_round`. An evaluation gets its default, or else 1."""
    parameters = dict(inspect.signature(config).parameters)
    default = parameters.pop(SERVER_ROUND).default
    first = 1 if default is Parameter.empty else default

    def renamed(**settings: Any) -> Any:
        return config(**{SERVER_ROUND: settings.pop("round", first)}, **settings)

    taken = [Parameter("round", Parameter.POSITIONAL_OR_KEYWORD, default=first), *parameters.values()]
    named = [one.replace(kind=Parameter.KEYWORD_ONLY) if one.kind < one.VAR_POSITIONAL else one for one in taken]
    vars(renamed).update(__wrapped__=config, __signature__=inspect.Signature(sorted(named, key=lambda one: one.kind)))
    return renamed


def _unwrapped(client: Any) -> Any:
    """Return the `NumPyClient`, also for the result of its `to_client()`."""
    client = getattr(client, "numpy_client", client)
    if not callable(getattr(client, "fit", None)):
        raise Misused(f"the client is {type(client).__name__}: expected a NumPyClient, with fit and evaluate")
    return client


def _three(what: str, method: Function, returned: Any, first: str) -> tuple[Any, Any, Mapping[str, Any]]:
    match returned:
        case (result, examples, Mapping() as report):
            return result, examples, report
    raise Misused(f"{what} returns {type(returned).__name__}: expected {first}, number of examples, metrics", method)
