"""Send messages to a `ClientApp` of Flower, and read its replies.

`App` plays the part of Flower's server for one message, in this process. `flower.py` builds a trainer's functions
on it. Flower's classes come from the app's own import, so Edgetrain does not depend on Flower.

`run_config`, `node_config` and `overrides` are arguments of the user's call of `from_flower`. The first two are
Flower's configurations, and `overrides` replaces entries of `run_config`. A `Config` is such an argument that may be a
function of the round's `settings`; its `values` evaluates it.
"""

import sys
import time
import zlib
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, NamedTuple

from edgetrain.common.array_types import Array
from edgetrain.contracts.trainers import EXAMPLES, PARAMETERS
from edgetrain.models.runtime.own_data import Uncounted
from edgetrain.models.runtime.trainers.calls import Misused
from edgetrain.models.runtime.trainers.flower_configs import NODE_FILE, Config, Values, node_config_of, overridden

#: The type of a message -> how the names of its records begin for a `client_fn`, before `ins` or `res`.
OF_CLIENT_FN: Final = {"train": "fit", "evaluate": "evaluate"}
#: Seconds until a message expires. The round's own deadline comes first.
LIFETIME: Final = 30 * 86_400.0


@dataclass(frozen=True)
class Node(Uncounted):
    """A client, in the place of the data that its app loads.

    `folder` has its files. Only in a simulation does it have a `number` among a `count` of clients, which become
    Flower's `partition-id` and `num-partitions`. The base class marks data whose number of examples is not yet known.
    """

    folder: Path
    name: str
    number: int | None
    count: int | None


class Reply(NamedTuple):
    """The records of arrays in a reply, its number of examples, and its other metrics."""

    arrays: list[dict[str, Array]]
    examples: Any
    metrics: dict[str, Any]


def is_client_app(client: Any) -> bool:
    """Return whether this is a `ClientApp`."""
    return any(kind.__name__ == "ClientApp" for kind in type(client).__mro__)


class App:
    """A `ClientApp` with its configurations. Flower itself applies its mods and its lifespan to each message."""

    def __init__(self, app: Any, run_config: Values, overrides: Config, node_config: Values) -> None:
        self._flower: Any = sys.modules.get("flwr.app")
        if not hasattr(self._flower, "ArrayRecord"):
            raise Misused("the ClientApp is from a Flower without flwr.app.ArrayRecord: expected flwr 1.21 or later")
        self._app = app
        self._run_config = run_config
        self.overrides = overrides
        self._node_config = node_config
        # Flower sets this private attribute only for an app that was built from a `client_fn`.
        self._has_client_fn = getattr(app, "_call", None) is not None

    # `kind` is `train` or `evaluate`, and `config` becomes the message's configuration record.
    def call(self, kind: str, weights: Mapping[str, Array], node: Node, config: Config, settings: Values) -> Reply:
        """Send the message that Flower's FedAvg would send, of the type `kind`.

        Raises:
            Misused: the app misses an entry of a configuration, keeps a state,
                or replies with an error or without its examples.
        """
        flower = self._flower
        # Flower identifies a node by a number. This one is the same for a client in every round.
        node_id = zlib.crc32(node.name.encode())
        # `tuned` are the entries of `run_config` that this run sets as tunable settings. They win over `overrides`.
        tuned = {name: value for name, value in settings.items() if name in self._run_config and name not in PARAMETERS}
        run_config = (
            overridden(self._run_config, self.overrides.values(settings, {**self._run_config, **tuned})) | tuned
        )
        node_config = node_config_of(node.folder, node.number, node.count, self._node_config)
        message_config = config.values(settings, run_config)
        # An app that wraps a `client_fn` expects its records under other names than one with message handlers.
        keys = f"{OF_CLIENT_FN[kind]}ins.parameters", f"{OF_CLIENT_FN[kind]}ins.config"
        if not self._has_client_fn:
            keys = "arrays", "config"
            message_config |= {"server-round": settings["round"]} if settings["round"] is not None else {}
        arrays = flower.ArrayRecord({name: flower.Array(values) for name, values in weights.items()})
        content = flower.RecordDict(dict(zip(keys, (arrays, flower.ConfigRecord(message_config)), strict=True)))
        group = str(settings["round"] or "")
        # In order: the run's id, the message's id, the sending and the receiving node, the message that it replies to,
        # its group, its time, its lifetime and its type. The context begins with the same run's id.
        metadata = flower.Metadata(1, "1", 0, node_id, "", group, time.time(), LIFETIME, kind)
        context = flower.Context(1, node_id, node_config, flower.RecordDict(), run_config)
        try:
            reply = self._app(flower.Message(content=content, metadata=metadata), context)
        except KeyError as error:
            error.add_note(_offered(config.name, message_config, run_config, node_config))
            raise
        except ValueError as error:
            if str(error).startswith("No evaluate function"):
                error.add_note("For an app that does not evaluate, give from_flower metrics=None")
            raise
        if context.state:
            raise Misused(
                f"the ClientApp's {kind} writes {next(iter(context.state))!r} into context.state, "
                "which Edgetrain does not keep between messages: expected an app without a state. "
                "For layers that stay with each client, a run has local_layers"
            )
        return self._parts(kind, reply)

    def _parts(self, kind: str, reply: Any) -> Reply:
        """Check the app's reply, and split it into its arrays, its number of examples and its metrics."""
        if not isinstance(reply, self._flower.Message):
            raise Misused(f"the ClientApp's {kind} returns {type(reply).__name__}: expected a Message")
        if reply.has_error():
            raise Misused(f"the ClientApp's {kind} replies with the error {reply.error.code}: {reply.error.reason}")
        content = reply.content
        metrics = {name: value for record in content.metric_records.values() for name, value in record.items()}
        if self._has_client_fn:
            status, reported = (content[f"{OF_CLIENT_FN[kind]}res.{part}"] for part in ("status", "metrics"))
            if status["code"]:
                raise Misused(f"the client's {OF_CLIENT_FN[kind]} replies with an error: {status['message']}")
            # Such a client's count has the name `num_examples`, and its own metrics are in a separate record.
            metrics = {**reported, EXAMPLES: metrics.pop("num_examples"), **metrics}
        if EXAMPLES not in metrics:
            raise Misused(
                f"the ClientApp's {kind} replies with the metrics {list(metrics)}: "
                f"expected {EXAMPLES}, by which it is weighted"
            )
        records = content.array_records.values() if kind == "train" else ()
        arrays = [{name: array.numpy() for name, array in record.items()} for record in records]
        return Reply(arrays, metrics.pop(EXAMPLES), metrics)


def _offered(name: str, config: Values, run_config: Values, node_config: Values) -> str:
    """Return a sentence about the keys that an app has got."""
    given = {name: config, "run_config": run_config, "node_config": node_config}
    keys = "; ".join(f"{one} has {', '.join(values) or 'nothing'}" for one, values in given.items())
    return f"{keys}. These arguments of from_flower add keys, and so does {NODE_FILE} in a client's folder"
