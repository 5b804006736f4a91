"""A `ClientApp` that counts the lines of a file, with a stand-in for Flower beside it.

An installed Flower takes precedence over that.
"""

from pathlib import Path

STAND_IN = """from types import SimpleNamespace as Fields
class Array:
    def __init__(self, values):
        self.numpy = values.copy
class ArrayRecord(dict):
    def __init__(self, arrays):
        super().__init__({str(n): Array(one) for n, one in enumerate(arrays)} if isinstance(arrays, list) else arrays)
    def to_numpy_ndarrays(self):
        return [array.numpy() for array in self.values()]
class ConfigRecord(dict): ...
class MetricRecord(dict): ...
class RecordDict(dict):
    array_records = property(lambda self: {name: one for name, one in self.items() if isinstance(one, ArrayRecord)})
    metric_records = property(lambda self: {name: one for name, one in self.items() if isinstance(one, MetricRecord)})
Error = lambda code, reason: Fields(code=code, reason=reason)
Metadata = lambda *fields: Fields(message_type=fields[8])
Context = lambda run_id, node_id, node_config, state, run_config: Fields(**locals())
class Message:
    def __init__(self, content, metadata=None, reply_to=None):
        self.content = self.error = content
        self.metadata, self.has_error = metadata, lambda: not isinstance(content, RecordDict)
class ClientApp:
    def __init__(self):
        self.functions = {}
        self.train, self.evaluate = (lambda k=kind: lambda f: self.functions.update({k: f}) for kind in ("train", "evaluate"))
    def __call__(self, message, context):
        return self.functions[message.metadata.message_type](message, context)
"""  # noqa: E501
#: It moves the weight by `step`, and measures the round that it is told. Its folder has the numbers of its examples.
APP = """import pathlib
import numpy as np
from flwr.app import ArrayRecord, ConfigRecord, Error, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from edgetrain import from_flower
name, app, options = "toy", ClientApp(), {}
count = lambda context, split: int(pathlib.Path(context.node_config["data-path"], split).read_text())
step = lambda config, context: count(context, "train") / 100
changed = lambda reply, message, context: reply
def reply(message, context, **records):
    return changed(Message(RecordDict(records), reply_to=message), message, context)
@app.train()
def _(message, context):
    (mean,) = message.content["arrays"].to_numpy_ndarrays()
    metrics = MetricRecord({"num-examples": count(context, "train"), "train_loss": 2.0})
    return reply(message, context, arrays=ArrayRecord([mean + step(message.content["config"], context)]), metrics=metrics)
@app.evaluate()
def _(message, context):
    tested, number = count(context, "test"), message.content["config"]["server-round"]
    return reply(message, context, own=MetricRecord({"num-examples": tested, "eval_loss": number, "eval_acc": tested / 100}))
"""  # noqa: E501
LAST = 'initial_weights, train, evaluate = from_flower(app, lambda: {"mean": np.zeros(1)}, **options)\n'


def app_file(folder: Path, more: str = "") -> Path:
    """Write the trainer of `APP`, in which `more` replaces what it defines."""
    (package := folder / "flwr").mkdir(exist_ok=True)
    (package / "__init__.py").write_text("")
    (package / "app.py").write_text(STAND_IN)
    (package / "clientapp.py").write_text("from flwr.app import ClientApp\n")
    (file := folder / "ported.py").write_text(f"{APP}{more}\n{LAST}")
    return file


def node_folder(folder: Path, train: int, test: int) -> Path:
    """Write the folder of a client with so many examples."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "train").write_text(str(train))
    (folder / "test").write_text(str(test))
    return folder
