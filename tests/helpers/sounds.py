"""Generated sounds, and their files."""

import io
import struct
from pathlib import Path

import numpy as np
import soundfile

from edgetrain.inputs.audio.wav_stream import EXTENSIBLE

#: Class -> the frequencies at the start and at the end of its whistle.
WHISTLES = {"down": (2400, 1200), "low": (400, 500), "up": (800, 1800)}


def make_whistle(name: str = "up", seconds: float = 0.5, rate: int = 16_000, pitch: float = 1.0) -> np.ndarray:
    """Return a whistle that swells and fades. It is the same sound at every rate."""
    first, last = WHISTLES[name]
    times = np.arange(round(seconds * rate)) / rate
    turns = pitch * times * (first + (last - first) * times / seconds / 2)
    return np.float32(0.5 * np.sin(np.pi * times / seconds) ** 2 * np.sin(2 * np.pi * turns))


def make_noise(level_db: float, seconds: float = 1.0, slope: float = 0.0, seed: int = 0) -> np.ndarray:
    """Return noise at 16 kHz: white, or with a `slope` of 0.5 pink, and of 1 brown."""
    length = round(16_000 * seconds)
    spectrum = np.fft.rfft(np.random.default_rng(seed).normal(size=length))
    noise = np.fft.irfft(spectrum / np.maximum(np.fft.rfftfreq(length, 1 / 16_000), 20) ** slope, length)
    return np.float32(noise / noise.std() * 10 ** (level_db / 20))


def save_sound(samples: np.ndarray, rate: int = 16_000, container: str = "WAV", subtype: str | None = None) -> bytes:
    file = io.BytesIO()
    soundfile.write(file, samples, rate, subtype, format=container)
    return file.getvalue()


def write_whistles(folder: Path, clients: int = 2, takes: int = 6, rate: int = 16_000) -> Path:
    """Write CLIENT/CLASS/TAKE.wav, with whistles that differ in length and pitch."""
    rng = np.random.default_rng(1)
    for client in range(clients):
        for name in WHISTLES:
            (place := folder / f"room{client}" / name).mkdir(parents=True)
            for take in range(takes):
                whistle = make_whistle(name, rng.uniform(0.3, 0.7), rate, rng.uniform(0.9, 1.1))
                (place / f"{take}.wav").write_bytes(save_sound(whistle, rate))
    return folder


def make_wav_header(
    rate: int, length: int, *, tag: int = 1, width: int = 2, channels: int = 1, more: bytes = b""
) -> bytes:
    """Return the header of a WAV file whose samples have `length` bytes. `more` are further chunks."""
    frame = width * channels
    described = struct.pack("<HHIIHH", tag, channels, rate, rate * frame % 2**32, frame % 2**16, 8 * width)
    if tag == EXTENSIBLE:
        described += struct.pack("<HHIH", 22, 8 * width, 0, 1) + bytes.fromhex("000000001000800000aa00389b71")
    chunks = b"WAVEfmt " + struct.pack("<I", len(described)) + described + more + b"data" + struct.pack("<I", length)
    return b"RIFF" + struct.pack("<I", min(len(chunks) + length, 2**32 - 1)) + chunks
