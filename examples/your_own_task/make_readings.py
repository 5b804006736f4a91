"""Generate readings/device-NN.csv: 25 readings a second, with three axes in g and the activity."""

import csv
from pathlib import Path

import numpy as np

RATE, SECONDS = 25, 8
# activity -> steps per second, strength in g
ACTIVITIES = {"rest": (0.0, 0.0), "walk": (1.8, 0.35), "run": (2.8, 1.1)}

folder = Path("readings")
folder.mkdir(exist_ok=True)
for device in range(20):
    rng = np.random.default_rng(device)
    worn = rng.standard_normal(3) * 0.4 + [0.0, 0.0, 1.0]
    worn /= np.linalg.norm(worn)  # the direction of gravity in the device's axes
    pace, strength, noise = rng.uniform(0.85, 1.15), rng.uniform(0.8, 1.3), rng.uniform(0.02, 0.08)
    likes = rng.dirichlet([2.0, 2.0, 1.0])
    with (folder / f"device-{device:02d}.csv").open("w", newline="") as opened:
        rows = csv.writer(opened)
        rows.writerow(["activity", "ax", "ay", "az"])
        for activity in rng.choice(list(ACTIVITIES), size=24, p=likes):
            steps, force = ACTIVITIES[activity]
            t = np.arange(RATE * SECONDS) / RATE + rng.uniform()
            beat = np.sin(2 * np.pi * steps * pace * t)
            sway = np.cos(np.pi * steps * pace * t)[:, None] * rng.standard_normal(3) * 0.3
            g = worn * (1 + strength * force * (beat + 0.4 * beat**3))[:, None] + strength * force * sway
            g += noise * rng.standard_normal(g.shape)
            rows.writerows([activity, *(f"{value:.4f}" for value in reading)] for reading in g)
