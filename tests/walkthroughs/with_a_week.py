"""A PyTorch team's week in the current folder, which has `resnet.py` and the sites' data. It writes `found.json`."""

import json
import shutil
from functools import partial
from pathlib import Path

import mlflow
import numpy as np
import torch

import edgetrain
from tests.helpers.cloud.shell import Shell
from tests.helpers.sites.serving import join_with_trainer, while_serving

cloud = Path("cloud").absolute()
operator = edgetrain.up(cloud, progress=False)
shell = Shell(cloud, Path.cwd())
sites = [join_with_trainer(operator, cloud, name, "resnet.py") for name in ("north", "south")]


def log_round(tracked: str, finished) -> None:
    mlflow.log_metrics(finished.metrics, step=finished.round, run_id=tracked)


mlflow.set_experiment("trash")
results = {}
for dropout in (0.0, 0.3, 0.8):
    with mlflow.start_run() as tracked:
        run = operator.federate("resnet.py", sites=["north", "south"], rounds=2, epochs=3, set={"dropout": dropout})
        result = while_serving(sites, partial(run.wait, on_round=partial(log_round, tracked.info.run_id)))
        mlflow.log_params({**result.run.client.tunable, "version": result.run.model.version})
        results[str(result.run.model.version)] = result
shown = mlflow.search_runs(output_format="list", order_by=["metrics.accuracy DESC"])
best = shown[0].data.params["version"]

shell.run("models", "promote", "resnet.py", "--version", best)
shell.run("models", "rollout", "resnet", best)
enrolment = shell.json("devices", "enrol", "bin")
shell.run("device", "enrol", "--api", enrolment["api"], "--code", enrolment["code"])
shutil.copytree("north/data/test", "new", copy_function=lambda old, _: shutil.copy(old, "new"))
lines = shell.run("device", "run", "--task", "resnet", "--input", "new", "--once").stdout.splitlines()
on_device = {Path(line["picture"]).name: [*line["probabilities"].values()] for line in map(json.loads, lines)}

import resnet  # noqa: E402

images = resnet.read(Path("north/data/test"))
by_pytorch = torch.cat([logits.softmax(1) for logits, _ in resnet.predict(results[best].state_dict(), images)]).numpy()
answers = {
    "device": [on_device[file.name] for file in images.files],
    "endpoint": operator.predict("resnet", images.files).values,
}
found = {
    "runs": [[one.data.params["dropout"], one.data.metrics["accuracy"]] for one in shown],
    "differences": {name: float(np.abs(np.array(values) - by_pytorch).max()) for name, values in answers.items()},
}
Path("found.json").write_text(json.dumps(found))
