"""Files and streams of sound give the same examples, however they are saved or divided."""

import copy
import io
import struct

import numpy as np
import pytest
import soundfile

from edgetrain import limits
from edgetrain.errors import InputInvalid
from edgetrain.inputs import Sound
from edgetrain.inputs.audio.decoding import decode_file
from edgetrain.inputs.audio.encode import SoundStream, encode_file
from edgetrain.inputs.audio.resampling import Resampler
from edgetrain.inputs.examples import InputOrigin
from tests.helpers.object_sizes import measure_contents
from tests.helpers.sounds import make_noise, make_whistle, save_sound

NOISE = make_noise(-20, 3.2)
WAV = save_sound(NOISE)


def join(batches):
    return np.concatenate([one.x for one in batches]), [span for one in batches for span in one.spans]


def read(body):
    return join([*encode_file(Sound(), io.BytesIO(body), InputOrigin("a.wav"))])


def follow(body, cuts=()):
    stream = SoundStream(Sound(), "the stream")
    edges = [0, *sorted(cuts)]
    pieces = [body[first:end] for first, end in zip(edges, [*edges[1:], len(body)], strict=True)]
    return join([*map(stream.feed, pieces), stream.finish()])


def state_length(length):
    return WAV[:4] + struct.pack("<I", min(length + 36, 2**32 - 1)) + WAV[8:40] + struct.pack("<I", length)


@pytest.mark.parametrize(
    ("container", "subtype", "rate", "channels", "error"),
    [
        ("WAV", "PCM_U8", 8_000, 1, 0.02),
        ("WAV", "ULAW", 8_000, 1, 0.02),
        ("WAV", "PCM_16", 44_100, 2, 2e-4),
        ("WAVEX", "PCM_24", 96_000, 6, 2e-4),
        ("WAV", "PCM_32", 22_050, 1, 2e-4),
        ("WAV", "FLOAT", 11_025, 1, 2e-4),
        ("RF64", "DOUBLE", 15_999, 1, 4e-4),
        ("FLAC", "PCM_24", 48_000, 2, 2e-4),
        ("AIFF", "PCM_16", 32_000, 1, 2e-4),
        ("OGG", "VORBIS", 44_100, 1, 0.03),
        ("OGG", "OPUS", 48_000, 1, 0.03),
        ("MP3", None, 44_100, 2, 0.03),
    ],
)
def test_every_format_gives_the_same_clip(container, subtype, rate, channels, error):
    gains = np.arange(1, channels + 1) * 2 / (channels + 1)
    body = save_sound(np.outer(make_whistle(seconds=1, rate=rate), gains), rate, container, subtype)
    x, spans = read(body)
    assert (spans, x.dtype) == ([(0, 1)], np.float32)
    assert np.abs(x - make_whistle(seconds=1)).max() < error
    if body[8:12] == b"WAVE":
        np.testing.assert_equal(follow(body, [*range(200), 1001, 5003]), (x, spans))


def test_an_mp3_has_no_clicks_between_blocks():
    body = save_sound(make_whistle(seconds=9), container="MP3")
    blocks = [block.samples for block in decode_file(io.BytesIO(body), "a.mp3")]
    assert len(blocks) > 1
    np.testing.assert_allclose(np.concatenate(blocks), soundfile.read(io.BytesIO(body))[0], atol=1e-6)


@pytest.mark.parametrize(
    ("rate", "hertz", "gain"), [(48_000, 6_700, 1), (8_000, 3_350, 1), (44_100, 8_010, 0), (48_000, 15_000, 0)]
)
def test_resampling_keeps_tones_and_makes_no_aliases(rate, hertz, gain):
    tone, wanted = (np.sin(2 * np.pi * hertz * np.arange(one // 10) / one) for one in (rate, 16_000))
    resampler = Resampler(rate, 16_000)
    found = np.concatenate([resampler.feed(np.float32(tone)), resampler.finish()])
    assert np.abs(found - gain * wanted)[100:-100].max() < 2e-4


def test_a_clip_is_one_example_with_its_sound_in_the_middle():
    whistle = make_whistle()
    for samples in (whistle, np.pad(whistle, (16_800, 7_200))):
        found = read(save_sound(samples, subtype="FLOAT"))
        np.testing.assert_equal(found, (np.pad(whistle, 4_000)[None], [(0, len(samples) / 16_000)]))


@pytest.mark.parametrize(
    ("length", "starts"), [(32_001, [0, 8_000, 16_000, 16_001]), (160_000, range(0, 144_001, 8_000))]
)
def test_a_longer_recording_is_covered_by_windows(length, starts):
    samples = make_noise(-20, 10)[:length]
    x, spans = read(save_sound(samples, subtype="FLOAT"))
    np.testing.assert_equal(x, np.stack([samples[at : at + 16_000] for at in starts]))
    assert spans == [(at / 16_000, (at + 16_000) / 16_000) for at in starts]


@pytest.mark.parametrize("length", [0, 1_000, 0x7FFFF000, 0x80000000, 0xFFFFFFFF])
def test_a_stream_goes_on_past_its_stated_length_and_through_a_new_header(length):
    header = state_length(length)
    body = header + WAV[44:30_044] + b"\1" + header + WAV[30_044:]  # the first recorder ends within a sample
    np.testing.assert_equal(follow(body, range(30_030, 30_100)), read(WAV))
    np.testing.assert_equal(follow(body), read(WAV))


@pytest.mark.parametrize("length", [0, 0x80000000, 0xFFFFFFFF])
def test_the_file_of_a_stopped_recorder_is_read_whole(length):
    np.testing.assert_equal(read(state_length(length) + WAV[44:]), read(WAV))


def test_tags_after_the_samples_are_no_sound():
    body = b"RIFF" + struct.pack("<I", len(WAV) + 4) + WAV[8:] + b"LIST\4\0\0\0INFO"
    np.testing.assert_equal(follow(body, [len(WAV) + 3]), read(WAV))


def test_a_stream_keeps_its_size_and_its_time_for_another_model():
    stream = SoundStream(Sound(), "the stream")
    sizes = []
    for _ in range(6):
        last = stream.feed(save_sound(np.zeros(24_000), 8_000))
        sizes.append(measure_contents(stream))
    assert (last.spans[-1], sizes[-1]) == ((16.5, 17.5), pytest.approx(sizes[1], abs=20))
    other = copy.deepcopy(stream)
    other.continue_with(Sound(window=32_000, hop=16_000))
    assert other.feed(WAV).spans == ((17, 19), (18, 20), (19, 21))
    assert stream.feed(WAV).spans[0] == (17, 18)


REFUSED = {
    "is an MP4, M4A or 3GP file: expected WAV, FLAC, Ogg or MP3; convert": b"\0\0\0\x20ftypM4A " + bytes(99),
    "is no sound file": b"\xff\xd8\xff\xe0\0\x10JFIF" + bytes(99),
    "has no samples": save_sound(NOISE[:0]),
    "cannot be decoded": save_sound(NOISE, container="FLAC")[:30_000],
    "has a rate of 100 Hz": save_sound(NOISE, 100),
    "has .* channel count of 33": save_sound(np.zeros((9, 33))),
    "has samples that are huge or not numbers": save_sound(np.array([0, np.nan]), subtype="FLOAT"),
}


@pytest.mark.parametrize("message", REFUSED)
def test_a_file_is_refused_with_its_cause(message):
    with pytest.raises(InputInvalid, match=f"a.wav {message}"):
        read(REFUSED[message])


def test_too_long_a_file_is_refused_before_it_is_decoded(monkeypatch):
    monkeypatch.setattr(limits, "MAX_SOUND_HOURS", 9 / 3600)
    with pytest.raises(InputInvalid, match="too long"):
        next(decode_file(io.BytesIO(save_sound(np.zeros(160_000))), "a.wav"))


def test_a_stream_is_refused_with_its_cause():
    adpcm = save_sound(NOISE, subtype="IMA_ADPCM")
    for body, message in ((WAV[44:], "is no WAV stream"), (WAV[:30], "ends before"), (adpcm, "has compressed")):
        with pytest.raises(InputInvalid, match=f"the stream {message}.*arecord"):
            follow(body)


@pytest.mark.parametrize("entrance", [read, follow])
def test_arecords_24_bits_in_four_bytes_are_refused(entrance):
    with pytest.raises(InputInvalid, match=r"pad.*S16_LE"):
        entrance(WAV[:28] + struct.pack("<IHH", 64_000, 4, 24) + WAV[36:])


def test_a_header_that_points_outside_the_file_prints_no_traceback(monkeypatch):
    monkeypatch.setattr("sys.unraisablehook", (printed := []).append)
    soundfile.write(file := io.BytesIO(), NOISE, 16_000, format="AIFF")
    with pytest.raises(InputInvalid):
        read(file.getvalue()[:30])
    assert not printed
