"""Ask a predictor as a device does, without an API."""

import os
from pathlib import Path
from types import SimpleNamespace

from edgetrain.clients.device.choice import Choice
from edgetrain.clients.device.device import Device
from edgetrain.clients.device.doubts import Doubts
from edgetrain.clients.device.health import HealthMonitor
from edgetrain.clients.device.models import Running
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.clients.device.watching import Watcher


def ask_device(predictor, source, *, is_last=True):
    """Return the lines and the messages with which a device answers what a source has now."""
    running = Running(1, "", predictor, Doubts(None))
    lines = []
    messages = []
    device = Device(
        task=predictor.interface.task,
        api=None,
        models=SimpleNamespace(
            running=running, predict=lambda inputs, _: running.answer(inputs), fall_back_if=lambda *_: None
        ),
        queue=None,
        health=HealthMonitor(Path(os.devnull)),
        watcher=Watcher(Path(os.devnull), len),
        choice=Choice.parse("none"),
        say=messages.append,
        clock=lambda: 0.0,
    )
    Runner(device, source, pauses=Pauses(), tell=lines.append, say=messages.append)._answer_input(is_last=is_last)
    return lines, messages
