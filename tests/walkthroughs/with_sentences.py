"""Train `lora_classifier.py` at two sites in the current folder, and let it answer. It writes `found.json`."""

import csv
import json
import shutil
from pathlib import Path

import numpy as np
import torch
from transformers import AutoTokenizer

import edgetrain
from tests.helpers.cloud.shell import Shell
from tests.helpers.sites.serving import join_with_trainer, while_serving

cloud = Path("cloud").absolute()
operator = edgetrain.up(cloud, progress=False)
shell = Shell(cloud, Path.cwd())
sites = [join_with_trainer(operator, cloud, name, "lora_classifier.py") for name in ("north", "south")]
result = while_serving(sites, operator.federate("lora_classifier.py", sites=["north", "south"], rounds=2).wait)
result.save("saved")
shell.run("models", "promote", "lora_classifier.py")
shell.run("models", "rollout", "lora_classifier", "1")
enrolment = shell.json("devices", "enrol", "desk")
shell.run("device", "enrol", "--folder", "desk", "--api", enrolment["api"], "--code", enrolment["code"])
Path("new").mkdir()
shutil.copy("test.csv", "new")
lines = shell.run(
    "device", "run", "--folder", "desk", "--task", "lora_classifier", "--input", "new", "--once"
).stdout.splitlines()

import lora_classifier as example  # noqa: E402

with Path("test.csv").open(encoding="utf-8", newline="") as file:
    rows = [*csv.DictReader(file)]
texts = [row["text"] for row in rows]
tokenize = AutoTokenizer.from_pretrained(example.BASE)
tokens = tokenize(texts, padding=True, truncation=True, max_length=example.text_input["length"], return_tensors="pt")
with torch.no_grad():
    by_pytorch = example.network(result.state_dict())(**tokens).logits.softmax(1).numpy()
answers = {
    "saved": edgetrain.predict("saved", "test.csv").values,
    "endpoint": operator.predict("lora_classifier", [{"text": text} for text in texts]).values,
    "device": [[*json.loads(line)["probabilities"].values()] for line in lines],
}
found = {
    "accuracy": float(np.mean(np.array(example.labels)[by_pytorch.argmax(1)] == [row["category"] for row in rows])),
    "differences": {name: float(np.abs(np.array(values) - by_pytorch).max()) for name, values in answers.items()},
}
Path("found.json").write_text(json.dumps(found))
