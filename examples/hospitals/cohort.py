"""Write the made-up patients of three clinics: their follow-up, and their operations."""

from pathlib import Path

import numpy as np


def save(file: str, **columns: np.ndarray) -> None:
    """Write a table."""
    Path(file).parent.mkdir(parents=True)
    Path(file).write_text("\n".join(",".join(map(str, row)) for row in [columns, *zip(*columns.values(), strict=True)]))


rng = np.random.default_rng(0)
for clinic, years in {"east": 4, "west": 5, "city": 7}.items():
    age = rng.integers(45, 90, 800)
    sex = rng.choice(["female", "male"], 800)
    arm = rng.choice(["control", "drug"], 800)
    patients = {"age": age, "sex": sex, "treatment": arm}
    # The drug has a true hazard ratio of 0.7, and a true odds ratio of 2 for bleeding.
    lives = rng.exponential(365 * years / np.where(arm == "drug", 0.7, 1) / 1.04 ** (age - 65))
    seen = rng.uniform(700, 1900, 800)
    save(f"{clinic}/trial/patients.csv", **patients, days=np.ceil(np.minimum(lives, seen)), death=1 * (lives < seen))
    odds = 0.2 * np.where(arm == "drug", 2, 1) * 1.06 ** (age - 65)
    save(f"{clinic}/surgery/patients.csv", **patients, bled=np.where(rng.random(800) < odds / (1 + odds), "yes", "no"))
