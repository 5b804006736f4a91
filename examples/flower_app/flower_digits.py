"""Run an unchanged ClientApp (docs/own_trainer.md#flower-apps):
edgetrain simulate --task flower_digits.py --clients 5.
"""

import numpy as np
from client_app import app

from edgetrain import from_flower

files = ["pyproject.toml"]
initial_weights, train, evaluate = from_flower(
    app,
    lambda: [np.zeros((64, 10)), np.zeros(10)],
    run_config="pyproject.toml",
    config=lambda run_config: {"lr": run_config["learning-rate"]},
)
