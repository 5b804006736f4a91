"""Generate greek/PERSON/LETTER/N.png: ten people write each small Greek letter three times."""

from pathlib import Path

import numpy as np
from HersheyFonts import HersheyFonts
from PIL import Image, ImageDraw

NAMES = (
    "alpha beta gamma delta epsilon zeta eta theta iota kappa lambda mu "
    "nu xi omicron pi rho sigma tau upsilon phi chi psi omega"
).split()
SIDE, FINE = 28, 8

for person in range(10):
    rng = np.random.default_rng(person)
    font = HersheyFonts()
    font.load_default_font(["greeks", "greekc"][person % 2])
    slant, width, size, pen = rng.normal(0.1, 0.2), rng.uniform(0.8, 1.2), rng.uniform(0.4, 0.7), rng.uniform(1, 2)
    for letter, name in zip("abcdefghijklmnopqrstuvwx", NAMES, strict=True):
        folder = Path("greek", f"person-{person}", name)
        folder.mkdir(parents=True, exist_ok=True)
        strokes = [np.array(list(stroke), float) for stroke in font.strokes_for_text(letter)]
        middle = np.concatenate(strokes).mean(0)
        for number in range(3):
            turn = rng.normal([[width, slant], [0, 1]], 0.08) * size
            paper = Image.new("L", (SIDE * FINE, SIDE * FINE), 255)
            for stroke in strokes:
                points = ((stroke - middle) @ turn.T + SIDE / 2 + rng.normal(0, 0.15, stroke.shape)) * FINE
                ImageDraw.Draw(paper).line([*map(tuple, points)], fill=0, width=int(pen * FINE), joint="curve")
            paper.resize((SIDE, SIDE), Image.Resampling.BOX).save(folder / f"{number}.png")
