from pathlib import Path

import numpy as np
import soundfile

rng = np.random.default_rng(0)
MOVES = {"sit": (0, 0), "walk": (1.8, 0.3), "run": (2.8, 0.9)}  # steps a second, and their force
WHISTLES = {"up": 1200, "down": -1200, "background": 0}  # Hz a second


def move(seconds):
    """Yield the rows of a log at about 50 Hz, with each activity for the given time."""
    time = 0
    for activity, usual in MOVES.items():
        pace, force = usual * rng.uniform(0.85, 1.15, 2)
        for _ in range(50 * seconds):
            x, y, z = force * np.sin(2 * np.pi * pace * time + np.arange(3)) + rng.normal([0, 0, 1], 0.1)
            yield f"{time:.3f},{x:.3f},{y:.3f},{z:.3f}", activity
            time += rng.uniform(0.018, 0.022)


def whistle(name):
    """Return a second of sound at 16 kHz. The background has a rustle in place of a whistle."""
    time = np.linspace(-0.5, 0.5, 16_000)
    tone = np.sin(2 * np.pi * np.cumsum(rng.uniform(1200, 1600) + WHISTLES[name] * time) / 16_000)
    sound = tone if WHISTLES[name] else rng.normal(0, 0.3, 16_000)
    return 0.3 * sound * np.exp(-((time / 0.25) ** 4)) + rng.normal(0, 0.002, 16_000)


def meter(days):
    hours = np.arange(24 * days)
    kwh = rng.uniform(1, 50) * rng.normal(2 + np.sin(hours * np.pi / 12), 0.1)
    return "time,kwh\n" + "".join(map("{}:00,{:.2f}\n".format, np.datetime64("2026-03-02T00") + hours, kwh))


Path("logs").mkdir(exist_ok=True)
for person in range(6):
    Path(f"logs/person-{person}.csv").write_text("\n".join(["time,x,y,z,activity", *map(",".join, move(30))]))
    for name in WHISTLES:
        folder = Path(f"sounds/person-{person}/{name}")
        folder.mkdir(parents=True, exist_ok=True)
        for number in range(6):
            soundfile.write(folder / f"{number}.wav", whistle(name), 16_000)

Path("day.csv").write_text("\n".join(["time,x,y,z", *(row for row, _ in move(5))]))
soundfile.write("room.wav", np.concatenate([whistle("up"), rng.normal(0, 0.002, 16_000), whistle("down")]), 16_000)
Path("meters").mkdir(exist_ok=True)
for home in range(6):
    Path(f"meters/home-{home}.csv").write_text(meter(28))
Path("week.csv").write_text(meter(8))
