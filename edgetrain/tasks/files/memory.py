"""Remember what executing a task's file has given, and recall it in a later process if nothing that it depended
on has changed.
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

#: Below the folder of programs, where no task has this name.
FOLDER: Final = ".files"

#: At most one: a file is recorded only if no other code has had Keras before it.
_RECORDINGS: Final[dict[Path, Recording]] = {}


@contextmanager
def recorded(file: Path | None) -> Iterator[None]:
    """Record what the block depends on. It runs the code of this task's file, if there is one."""
    if file not in _RECORDINGS:
        _RECORDINGS.clear()
        if file is not None and not has_keras():
            _RECORDINGS[file] = Recording(file)
    with _RECORDINGS[file].running() if file in _RECORDINGS else nullcontext():
        yield


def remember(file: Path, topic: str, value: Any) -> None:
    """Store a value with what the file has depended on so far, if that is known and the value is plain."""
    recording = _RECORDINGS.get(file)
    if recording is not None and (text := text_of(value)) is not None and recording.is_complete:
        record = {"facts": [*recording.facts.items()], "modules": sorted(recording.modules), "value": text}
        body = json.dumps(record).encode()
        place = _place(file, topic)
        with suppress(OSError):  # `keep_program` reports a cache that is not writable
            place.parent.mkdir(parents=True, exist_ok=True)
            replace_file(place, b"\n".join((_checksum(body), body)), is_cache=True)


def recall(file: Path, topic: str) -> Any:
    """Return the stored value if it still holds, or else None.

    Other code may have changed a Keras or a module that is already imported.
    """
    if has_keras():
        return None
    try:
        checksum, _, body = _place(file, topic).read_bytes().partition(b"\n")
    except OSError:
        return None
    if checksum != _checksum(body):
        return None
    record = json.loads(body)
    ours = _RECORDINGS[file].modules if file in _RECORDINGS else ()
    if any(
        name in sys.modules and name not in ours and file_of_module(file.parent, name) is None
        for name in record["modules"]
    ):
        return None
    importlib.invalidate_caches()
    # The first fact is the software, so those of another version are not looked at.
    return value_of(record["value"]) if all(observe(fact) == then for fact, then in record["facts"]) else None


def forget(file: Path) -> None:
    """Remove all that is stored about a file."""
    shutil.rmtree(_place(file.absolute(), "").parent, ignore_errors=True)


def stop_recording() -> None:
    """Drop what this process has recorded, because Edgetrain has replaced the file.

    That is no obstacle for the next process.
    """
    _RECORDINGS.clear()


def note_obstacle(file: Path, note: Callable[[str], None]) -> None:
    """Say why the next process will have to build the file's model again, if it will."""
    if file in _RECORDINGS and (obstacle := _RECORDINGS[file].obstacle) is not None:
        note(f"Every run builds the model of {file.name} again, because its code {obstacle}.")


def _checksum(body: bytes) -> bytes:
    return hashlib.sha256(body).hexdigest().encode()


def _place(file: Path, topic: str) -> Path:
    folder, name = (
        hashlib.sha256(text.encode(errors="backslashreplace")).hexdigest()[:32] for text in (str(file), topic)
    )
    return cache_folder("programs") / FOLDER / folder / name
