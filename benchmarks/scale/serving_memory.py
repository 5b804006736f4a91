"""The shared endpoint's resident memory with 5, 20 and 50 served tasks: `python -m benchmarks.scale.serving_memory`.

Each task is a copy of the small pretrained detector. The container's application runs in this process,
and reads its files from memory.
"""

import argparse
import hashlib
from functools import partial
from pathlib import Path
from typing import Any, Final

import psutil
from werkzeug.test import Client

from edgetrain import keys, limits
from edgetrain.contracts import FileEntry, Manifest, ServedPointer
from edgetrain.tasks.builtin import objects
from training_jobs.serve.app import ServingApplication
from training_jobs.serve.models import Models
from training_jobs.serve.pool import load_pool
from training_jobs.serve.reading import ATTRIBUTES_HEADER
from training_jobs.serve.versions import Registry

TASKS: Final = (5, 20, 50)
CREATED: Final = "2026-01-01T00:00:00+00:00"


def promoted(task: str, files: dict[str, bytes]) -> dict[str, bytes]:
    """Return the objects of a task whose first version is promoted."""
    entries = tuple(
        FileEntry(
            name=name, key=keys.model_file(task, 1, name), sha256=hashlib.sha256(body).hexdigest(), size=len(body)
        )
        for name, body in files.items()
    )
    manifest = Manifest(task=task, version=1, created_at=CREATED, files=entries, metrics={}, lineage={})
    body = manifest.model_dump_json().encode()
    pointer = ServedPointer(task=task, version=1, manifest_sha256=hashlib.sha256(body).hexdigest(), promoted_at=CREATED)
    return {
        **{entry.key: files[entry.name] for entry in entries},
        keys.model_file(task, 1, keys.MANIFEST_FILE): body,
        keys.served_pointer(task): pointer.model_dump_json().encode(),
    }


def main() -> None:
    """Print a row for each number of tasks, after a request to each of them."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bound", type=int, default=341, help="MB; the default is that of the smallest endpoint")
    bound = parser.parse_args().bound
    files = objects.pretrained_files()
    image = objects.golden_image()
    store: Any = {key: body for task in range(max(TASKS)) for key, body in promoted(f"task{task}", files).items()}

    def log(*_: Any, **__: Any) -> None:
        pass

    registry = Registry(store, None, Path())
    models = Models(registry, partial(load_pool, registry, 1), most_bytes=bound * limits.MIB, log=log)
    client = Client(ServingApplication(models, task=None, log=log))
    process = psutil.Process()
    print("| served tasks | loaded | their estimate, MB | resident, MB |\n| ---: | ---: | ---: | ---: |")
    for count in (0, 1, *TASKS):
        for task in range(count):
            headers = {ATTRIBUTES_HEADER: f"task=task{task}"}
            reply = client.post("/invocations", data=image, content_type="image/jpeg", headers=headers)
            if reply.status_code != 200:
                raise RuntimeError(reply.text)
        loaded = models.estimate_memory()
        resident = process.memory_info().rss
        print(f"| {count} | {len(loaded)} | {sum(loaded.values()) // limits.MIB} | {resident // limits.MIB} |")


if __name__ == "__main__":
    main()
