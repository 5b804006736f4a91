"""Remember what executing a task's file has given, so that a later process need not import Keras (ADR 29).

While the file's code runs, a `Recording` collects the *facts* that it depends on: files, environment variables and
installed packages. `remember` stores a value in the user's cache together with these facts, under a *topic* that the
caller chooses. `recall` observes the facts again, and returns the value only if all are unchanged. A stale program is
worse than a slow start, so in every case of doubt nothing is stored or returned.

The callers wrap the execution of the file's code in `recorded`. `stand_ins.py` remembers the task's attributes,
`compiler/building.py` the result of a build, and `without_keras.py` the checksum of the task's examples.

A *record* is one file in the cache: a line with a checksum, and then JSON with the facts, the names of the modules that
the code has imported, and the value. Each fact is stored with the checksum that `observe` gave it. An *obstacle* is
something that the code did and that cannot be observed again, such as using the network.
"""

import hashlib
import importlib
import json
import shutil
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path
from typing import Any, Final

from edgetrain.common.text.python_sources import file_of_module
from edgetrain.common.user_cache import cache_folder
from edgetrain.common.whole_files import replace_file
from edgetrain.tasks.files.observations import observe
from edgetrain.tasks.files.plain_values import text_of, value_of
from edgetrain.tasks.files.recording import Recording, has_keras

#: The records' folder inside the cache of programs. No task can have this name.
FOLDER: Final = ".files"

#: This process's recording. There is at most one, because a file is recorded only if Keras was not imported before it.
_RECORDINGS: Final[dict[Path, Recording]] = {}


@contextmanager
def recorded(file: Path | None) -> Iterator[None]:
    """Record the facts on which the block depends. The block runs code of the task in `file`.

    Several blocks for the same file add to one recording, and another file drops it. Nothing is recorded if `file` is
    None, or if Keras was imported before the file's first block.
    """
    if file not in _RECORDINGS:
        _RECORDINGS.clear()
        if file is not None and not has_keras():
            _RECORDINGS[file] = Recording(file)
    with _RECORDINGS[file].running() if file in _RECORDINGS else nullcontext():
        yield


def remember(file: Path, topic: str, value: Any) -> None:
    """Store a value together with the facts that the file's code has depended on so far.

    Nothing is stored if the facts are incomplete, or if the value cannot be written as JSON (`plain_values`).
    """
    recording = _RECORDINGS.get(file)
    if recording is None:
        return
    text = text_of(value)
    if text is not None and recording.is_complete:
        record = {"facts": [*recording.facts.items()], "modules": sorted(recording.modules), "value": text}
        body = json.dumps(record).encode()
        place = _record_path(file, topic)
        with suppress(OSError):  # the build reports a cache that is not writable when it stores the program
            place.parent.mkdir(parents=True, exist_ok=True)
            replace_file(place, b"\n".join((_checksum(body), body)), is_cache=True)


def recall(file: Path, topic: str) -> Any:
    """Return the value stored for a file and a topic, or None if there is none or one of its facts has changed.

    The result is also None if Keras or one of the recorded modules is already imported, because other code may have
    changed the state of that module.
    """
    if has_keras():
        return None
    try:
        checksum, _, body = _record_path(file, topic).read_bytes().partition(b"\n")
    except OSError:
        return None
    if checksum != _checksum(body):
        return None
    record = json.loads(body)
    # Two kinds of imported modules do no harm: those that this process's own recording has imported, and those in the
    # file's folder, which are imported anew when the file is executed.
    recorded_modules = _RECORDINGS[file].modules if file in _RECORDINGS else ()
    if any(
        name in sys.modules and name not in recorded_modules and file_of_module(file.parent, name) is None
        for name in record["modules"]
    ):
        return None
    # Python caches the listings of folders, and might otherwise miss a module that was created since.
    importlib.invalidate_caches()
    # The first fact is the installed software, including Edgetrain. `all` stops if that has changed, so it never
    # observes the facts that another version has written.
    return (
        value_of(record["value"])
        if all(observe(fact) == checksum_then for fact, checksum_then in record["facts"])
        else None
    )


def forget(file: Path) -> None:
    """Remove all records of a task's file."""
    shutil.rmtree(_record_path(file.absolute(), "").parent, ignore_errors=True)


def stop_recording() -> None:
    """Drop this process's recording, because Edgetrain itself has replaced the task's file.

    The next process records the new file as usual.
    """
    _RECORDINGS.clear()


def note_obstacle(file: Path, note: Callable[[str], None]) -> None:
    """Pass `note` a sentence if the file's code could not be recorded, so that every run has to build its model."""
    if file in _RECORDINGS and (obstacle := _RECORDINGS[file].obstacle) is not None:
        note(f"Every run builds the model of {file.name} again, because its code {obstacle}.")


def _checksum(body: bytes) -> bytes:
    return hashlib.sha256(body).hexdigest().encode()


def _record_path(file: Path, topic: str) -> Path:
    """Return the path of a record: a folder for the task's file, and a file for the topic, both named by hashes."""
    folder, name = (
        hashlib.sha256(text.encode(errors="backslashreplace")).hexdigest()[:32] for text in (str(file), topic)
    )
    return cache_folder("programs") / FOLDER / folder / name
