"""Classify five digits with the downloaded model. This needs NumPy, safetensors and LiteRT, but not Edgetrain."""

import json
from pathlib import Path

import numpy as np
from ai_edge_litert.interpreter import Interpreter
from safetensors.numpy import load_file
from sklearn.datasets import load_digits

model = Path("model")
task = json.loads((model / "task.json").read_text())
weights = load_file(model / "weights.safetensors")
infer = Interpreter(str(model / "program.tflite")).get_signature_runner("infer")

pictures = load_digits()
x = np.zeros(infer.get_input_details()["x"]["shape"], np.float32)  # as many images at once as the program takes
x[:5] = pictures.images[:5, :, :, None] / 16  # ink from 0 to 1
ordered = {f"w{i}": weights[spec["name"]] for i, spec in enumerate(task["weights"])}
logits = infer(x=x, **ordered)["logits"]
print("read:   ", *(task["labels"][i] for i in logits[:5].argmax(axis=1)))
print("written:", *pictures.target[:5])
