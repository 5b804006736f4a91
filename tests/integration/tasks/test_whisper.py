"""The real Whisper, from the Hugging Face hub, and the tasks that are generated for sound."""

from pathlib import Path

import numpy as np
import pytest
from safetensors.numpy import load_file

import edgetrain
from edgetrain import backbones
from edgetrain.errors import HubUnavailable
from edgetrain.tasks.pretrained.table import WHISPER
from tests.helpers.sounds import WHISTLES, make_noise, make_whistle, save_sound, write_whistles

#: Written by `python -m tools.golden_whisper`.
BY_TRANSFORMERS = Path(__file__).with_name("whisper_by_transformers.safetensors")


@pytest.fixture
def weights():
    try:
        WHISPER.read_files(print)
    except HubUnavailable as error:
        pytest.skip(str(error))


def answer_new_sounds(result):
    """Return the labels of quiet whistles at another rate, of zeros, and of a microphone's noise."""
    sounds = [save_sound(make_whistle(name, rate=44_100) / 50, 44_100, "FLAC") for name in WHISTLES]
    sounds += [save_sound(np.zeros(16_000)), save_sound(make_noise(-45, slope=0.5))]
    return [*result.predict(sounds).classes]


def test_it_computes_what_transformers_does_at_any_gain(weights):
    network = backbones.whisper(8_000)
    wanted = load_file(BY_TRANSFORMERS)
    sounds = np.concatenate([wanted["sound"], wanted["sound"] / 1000])
    assert np.abs(network.get_layer("log_mel")(sounds) - wanted["log_mel"]).max() < 1e-3
    assert np.abs(network(sounds) - wanted["features"]).max() < 1e-4


def test_the_default_task_learns_in_one_round_and_gives_silence_no_class(weights, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    result = edgetrain.simulate(
        "words", data=write_whistles(tmp_path / "sounds"), folder="out", cores=1, baselines=False
    )
    assert answer_new_sounds(result) == [*WHISTLES, "", ""]
    fragment = save_sound(np.pad(make_whistle()[-2_000:], (0, 14_000)))
    assert result.predict([fragment]).classes == ("",)
    model = next(Path("out").rglob("model.tflite"))
    assert model.stat().st_size < 10**7
    assert "openai/whisper-tiny" in model.with_name("LICENSE").read_text()


def test_the_small_task_learns_privately_and_gives_silence_to_the_background(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    data = edgetrain.DataOptions(audio=write_whistles(tmp_path / "sounds", 1, 40), classes="down,low,background,up")
    options = {"model": "small", "example_privacy": {"epsilon": 8}, "rounds": 10}
    result = edgetrain.simulate("words", data=data, cores=1, baselines=False, **options)
    assert answer_new_sounds(result) == [*WHISTLES, "background", "background"]
