"""Measure `device run` on hours of a stream: `python -m benchmarks.speed.streams TASK FILE` (Linux).

This machine has to be an enrolled device to which the task is rolled out.
FILE, a CSV log or a WAV file, is repeated on its standard input:
first as fast as the device reads, and then in real time and in small pieces, as a logger or a microphone writes.
"""

import argparse
import json
import subprocess
import sys
import time
from pathlib import Path
from typing import Final

import soundfile

from benchmarks.speed.video import EDGETRAIN, Device

#: As arecord writes.
SOUND_PIECES_PER_SECOND: Final = 8


def split_recording(file: Path, rate: float) -> tuple[list[bytes], float]:
    """Return a file in the pieces in which it would be recorded, and its seconds. `rate` is that of a log's rows."""
    body = file.read_bytes()
    if file.suffix != ".wav":
        return body.splitlines(keepends=True), body.count(b"\n") / rate
    seconds = soundfile.info(file).duration
    size = round(len(body) / seconds / SOUND_PIECES_PER_SECOND)
    return [body[at : at + size] for at in range(0, len(body), size)], seconds


def wait_until_idle(device: Device) -> float:
    """Return the device's processor seconds when it has answered all its input."""
    spent = -1.0
    while spent != (spent := device.seconds()[0]):
        time.sleep(1)
    return spent


def main() -> None:
    """Print the seconds of input for each processor second, and the memory."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("task")
    parser.add_argument("file", type=Path)
    parser.add_argument("--hours", type=float, default=2)
    parser.add_argument("--live-seconds", type=float, default=20)
    parser.add_argument("--rate", type=float, default=50, help="a log's rows in a second (50)")
    options = parser.parse_args()
    pieces, seconds = split_recording(options.file, options.rate)
    body = b"".join(pieces)
    repeats = round(options.hours * 3600 / seconds)
    pause = seconds / len(pieces)
    command = [*EDGETRAIN, "device", "run", "--task", options.task, "--input", "-"]
    with subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdin is not None
        device = Device(process)
        process.stdin.write(body)
        device.wait_for(lambda: device.lines)
        started = wait_until_idle(device)
        for _ in range(repeats):
            process.stdin.write(body)
        fast = wait_until_idle(device)
        live = pieces[: round(options.live_seconds / pause)]
        for piece in live:
            process.stdin.write(piece)
            time.sleep(pause)
        ended = wait_until_idle(device)
        memory = [*device.memory]
        process.stdin.close()
        assert process.wait() == 0, "the device did not answer all its input"
    figures = {
        "hours": repeats * seconds / 3600,
        "windows": len(device.lines),
        "times_real_time": repeats * seconds / (fast - started),
        "times_real_time_in_small_pieces": len(live) * pause / (ended - fast),
        "peak_mb_in_first_tenth": max(memory[: len(memory) // 10 + 1]) / 1e6,
        "peak_mb": max(memory) / 1e6,
    }
    sys.stdout.write(json.dumps({name: round(value, 1) for name, value in figures.items()}) + "\n")


if __name__ == "__main__":
    main()
