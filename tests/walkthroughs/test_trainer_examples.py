"""The examples of docs/own_trainer.md#examples end where plain loops do, in a simulation and on two sites."""

import json
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest
from PIL import Image, ImageDraw

import edgetrain
from tests.helpers.project import ROOT
from tests.helpers.walkthroughs.environments import output_of, python_with_torch


def write_play(file: Path) -> None:
    """Write speeches of random words for two speakers:
    12 test passages each, and more for training than a round takes.
    """
    rng = np.random.default_rng(0)
    words = {"KING": ["crown", "war", "my", "lord"], "FOOL": ["wine", "song", "my", "hat"]}
    file.write_text(
        "\n\n".join(f"{name}:\n{' '.join(rng.choice(own, 800))}" for name, own in words.items() for _ in range(10))
    )


def draw_labs(folder: Path) -> None:
    """Draw discs in noise: large ones for one client, and small ones for the other,
    so that a mean of their Dice would differ.
    """
    rng = np.random.default_rng(0)
    for client, radius, count in (("north", 30, 56), ("south", 8, 64)):
        for number in range(count + 12):
            mask = Image.new("L", (128, 128))
            ImageDraw.Draw(mask).circle(rng.integers(30, 98, 2).tolist(), radius, fill=255)
            photograph = Image.fromarray(np.uint8(np.array(mask) * 0.3 + rng.uniform(0, 170, mask.size)))
            for kind, image in (("images", photograph), ("masks", mask)):
                (own := folder / client / ("train" if number < count else "test") / kind).mkdir(
                    parents=True, exist_ok=True
                )
                image.save(own / f"{number}.png")


def write_questions(file: Path, days: range) -> Path:
    """Write a question of each class for each number of days. Some are longer than any model's limit."""
    questions = {
        "card_arrival": "My new card hasn't come in {} days",
        "exchange_rate": "What did you charge for €{} in dollars?",
        "lost_or_stolen_card": "Somebody TOOK my wallet {} days ago",
        "pin_blocked": "I typed a wrong code {} times",
    }
    rows = [
        f"{text.format(day)}{' Help!' * 300 * (day % 20 == 0)},{name}"
        for day in days
        for name, text in questions.items()
    ]
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text("\n".join(["text,category", *rows]), encoding="utf-8")
    return file


@pytest.fixture(scope="module")
def python(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return python_with_torch(tmp_path_factory.mktemp("peft"), "transformers==5.27.1", "peft==0.22.0", "onnxscript")


@pytest.fixture(scope="module")
def found(python: Path, tmp_path_factory: pytest.TempPathFactory) -> dict:
    folder = shutil.copytree(ROOT / "examples/own_trainer", tmp_path_factory.mktemp("trainers") / "examples")
    write_play(folder / "play.txt")
    subprocess.run([python, "language/prepare.py", "play.txt", "2"], cwd=folder, check=True)
    draw_labs(folder / "labs")
    runs = {"language/lora_text": ("speakers", 1), "segmentation/unet": ("labs", 2)}
    words = [
        word for name, (data, rounds) in runs.items() for word in (folder / f"{name}.py", folder / data, str(rounds))
    ]
    return dict(zip(runs, output_of(python, "-m", "tests.helpers.walkthroughs.plain_examples", *words), strict=True))


@pytest.mark.timeout(3000)
@pytest.mark.parametrize("name", ["language/lora_text", "segmentation/unet"])
def test_an_example_learns_what_a_plain_loop_does(found: dict, name: str) -> None:
    ends = found[name]
    assert ends["plain"]["loss"] < ends["before"]["loss"] - 0.05
    assert ends["sites"] == pytest.approx(ends["downloaded"], abs=1e-3)
    for way in ("simulation", "sites"):
        assert ends[way] == pytest.approx(ends["plain"], abs=1e-2)


@pytest.mark.timeout(3000)
def test_the_classifier_of_two_sites_answers_sentences_as_pytorch_does(python: Path, tmp_path: Path) -> None:
    shutil.copy(ROOT / "examples/own_trainer/language/lora_classifier.py", tmp_path)
    write_questions(tmp_path / "north/data/questions.csv", range(1, 26))
    write_questions(tmp_path / "south/data/questions.csv", range(31, 56))
    write_questions(tmp_path / "test.csv", range(60, 64))
    script = shutil.copy(Path(__file__).with_name("with_sentences.py"), tmp_path)
    try:
        subprocess.run([python, script], cwd=tmp_path, check=True)
    finally:
        edgetrain.down(tmp_path / "cloud")
    found = json.loads((tmp_path / "found.json").read_text())
    assert found["accuracy"] > 0.7  # of four classes
    assert found["differences"] == pytest.approx({"saved": 0, "endpoint": 0, "device": 0}, abs=1e-4)


@pytest.mark.timeout(3000)
def test_each_form_of_a_tokenizer_gives_the_tokens_of_transformers(python: Path, tmp_path: Path) -> None:
    questions = write_questions(tmp_path / "questions.csv", range(19, 22))
    are_equal = output_of(python, Path(__file__).with_name("with_tokenizers.py"), questions)
    assert (len(are_equal), [form for form, is_equal in are_equal.items() if not is_equal]) == (10, [])
