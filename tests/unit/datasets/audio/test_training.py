"""The task that is generated from recordings, their copies, and what counts as silence."""

from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from edgetrain import limits
from edgetrain.contracts import InputSpec, TensorSpec
from edgetrain.datasets.audio.augmenting import add_copies
from edgetrain.datasets.audio.propose import propose_task
from edgetrain.datasets.audio.source import SoundFolders
from edgetrain.datasets.audio.survey import choose_edge
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.datasets.kinds import TaskRequest
from edgetrain.datasets.opening import FolderOptions, open_folder
from edgetrain.datasets.options import DataOptions
from edgetrain.errors import UsageError
from edgetrain.inputs import Sound
from edgetrain.inputs.audio.cutting import fit_clip
from edgetrain.inputs.audio.silence import detect_silence
from tests.helpers.sounds import WHISTLES, make_noise, make_whistle, save_sound, write_whistles

WORD = fit_clip(make_whistle(), 16_000)
TASK = SimpleNamespace(
    name="words",
    kind="classification",
    labels=(*WHISTLES,),
    x=TensorSpec(name="x", shape=(16_000,)),
    y=(TensorSpec(name="y", shape=()),),
    x_range=None,
    output_heads=(),
    input_spec=InputSpec(kind=Sound(copies=2).to_json()),
)


def propose(folder, classes=(), model="small", **options):
    request = TaskRequest(
        file=Path("words.py"),
        folder=open_folder(folder),
        options=DataOptions(**options),
        classes=classes,
        model=model,
        say=print,
    )
    proposal = propose_task(request)
    names = {}
    exec(proposal.source, names)  # noqa: S102
    return (names["input_kind"], names["highest_hz"], names["silence_db"]), " ".join(proposal.reasons)


def write_class(folder, samples):
    folder.mkdir()
    for take in range(2):
        (folder / f"{take}.flac").write_bytes(save_sound(samples, container="FLAC"))


def test_a_microphones_noise_is_silence_and_a_quieter_word_is_not():
    hum = 0.1 + 0.01 * np.sin(2 * np.pi * 50 * np.arange(16_000) / 16_000) + make_noise(-60)
    floors = [make_noise(level, slope=slope) for level in (-75, -35) for slope in (0, 0.5, 1)]
    assert detect_silence(np.stack([0 * WORD, hum, fit_clip(make_noise(-50, 0.6), 16_000), *floors]), -30, np).all()
    heard = [WORD / 1000, WORD / 10 + make_noise(-35), make_noise(-25), fit_clip(make_noise(-40, 0.05), 16_000)]
    assert not detect_silence(np.stack(heard), -30, np).any()


def test_the_clips_decide_the_settings_unless_the_classes_are_given(tmp_path):
    write_whistles(tmp_path, 1, 2, rate=8_000)
    settings, said = propose(tmp_path)
    assert settings == (Sound(copies=1), 3_680, 0)
    assert "add a class named background" in said
    assert propose(tmp_path, window="2s", hop="250ms")[0][0] == Sound(window=32_000, hop=4_000, copies=1)
    assert propose(tmp_path, (*WHISTLES,))[0] == (Sound(hop=16_000, copies=0), 7_360, -40)


def test_a_steady_class_is_no_silence_but_pauses_and_the_background_are(tmp_path):
    write_class(tmp_path / "word", np.pad(WORD, (0, 160_000)) + make_noise(-60, 11))
    write_class(tmp_path / "_Background_noise_", make_noise(-70, 4))
    write_class(tmp_path / "fan", make_noise(-29.5, 2.02))
    settings, said = propose(tmp_path)
    assert settings == (Sound(window=32_000, hop=16_000, copies=1), 7_360, -45)
    assert "(louder steady sound may be fan), and gets the class _Background_noise_" in said
    assert "add a class" not in said


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"window": "11s"}, "--window is 11 s.* 0.5 to 10 s"),
        ({"hop": "2s"}, "--hop is 2 s"),
        ({"model": "trees"}, "whisper or small"),
    ],
)
def test_an_option_is_refused_by_name(tmp_path, options, message):
    with pytest.raises(UsageError, match=message):
        propose(tmp_path, ("a", "b"), **options)


def test_a_copy_is_shifted_and_noisy_and_depends_only_on_its_clip():
    original, *copies = add_copies(WORD[None], 8)
    np.testing.assert_equal(add_copies(np.stack([-WORD, WORD]), 8)[9:], np.stack([WORD, *copies]))
    shifts = [np.fft.irfft(np.fft.rfft(one) * np.fft.rfft(original).conj()).argmax() for one in copies]
    assert len({*shifts}) == 8
    for one, shift in zip(copies, shifts, strict=True):
        assert not 4_000 < shift < 12_000
        assert -45 < 20 * np.log10((one - np.roll(WORD, shift)).std() / 0.5) < -25


def test_only_training_examples_have_copies_and_skipped_files_are_named(tmp_path):
    write_whistles(tmp_path, 2, 2)
    for name in ("memo.m4a", "empty.wav"):
        (tmp_path / "room0" / "up" / name).write_bytes(b"no sound is in here")
    source = SoundFolders(TASK, tmp_path, FolderOptions(hold_out=HoldOut(share=0.5)))
    source.test_clients = frozenset({"room1"})
    counts = {(part.client, part.held_out): (len(part.x), np.count_nonzero(part.x[:, 0])) for part in source}
    tested = counts["room0", True][0]
    assert counts.pop(("room0", False)) == (3 * (6 - tested), 2 * (6 - tested))
    assert {noisy for _, noisy in counts.values()} == {0}
    for note in ("2 for each original", "Skipped .m4a files", "empty.wav: it is no sound file"):
        assert note in " ".join(source.notes)
    assert sum(len(part.x) for part in SoundFolders(TASK, tmp_path, FolderOptions(trains=False))) == 12


def test_another_window_and_too_long_a_recording_are_refused(tmp_path, monkeypatch):
    write_class(tmp_path / "up", make_noise(-20, 3))
    with pytest.raises(UsageError, match="is 2s, but task words has 1s"):
        SoundFolders(TASK, tmp_path, FolderOptions(input_options={"window": "2s"}))
    monkeypatch.setattr(limits, "RECORDING_EXAMPLES_BYTES", 4 * 3 * 64_000)
    with pytest.raises(UsageError, match="too long for a labelled recording: expected at most 2 s"):
        list(SoundFolders(TASK, tmp_path, FolderOptions(input_options={"window": "1000ms"})))


def test_the_edges_of_a_window_count_if_a_clip_or_the_hop_needs_them(tmp_path):
    write_class(tmp_path / "word", WORD)
    assert [choose_edge(Sound(hop=hop), tmp_path.glob("*/*"), 0) for hop in (8_000, 12_000)] == [3_200, 0]
    write_class(tmp_path / "knock", np.pad(make_whistle(seconds=0.1), (0, 14_400)))
    assert choose_edge(Sound(), tmp_path.glob("*/*"), 0) == 0
