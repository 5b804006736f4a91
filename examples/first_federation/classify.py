"""Classify five digits with the downloaded model. This needs NumPy and LiteRT, but not Edgetrain."""

import json
from pathlib import Path

import numpy as np
from ai_edge_litert.interpreter import Interpreter
from sklearn.datasets import load_digits

labels = json.loads(Path("model/task.json").read_text())["labels"]
model = Interpreter("model/model.tflite")
model.allocate_tensors()
digits, read = load_digits(), []
for image in digits.images[:5]:
    model.set_tensor(model.get_input_details()[0]["index"], np.float32(image[None, :, :, None] / 16))  # ink from 0 to 1
    model.invoke()
    read.append(labels[model.get_tensor(model.get_output_details()[0]["index"]).argmax()])
print("read:   ", *read)
print("written:", *digits.target[:5])
