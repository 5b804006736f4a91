"""Publish versions, and choose the one that an endpoint serves."""

import hashlib

from edgetrain import keys
from edgetrain.contracts import FileEntry, Manifest, ServedPointer
from tests.helpers.fakes.stores import MemoryStore

FILES = {keys.MODEL_FILE: b"model", keys.DETECTOR_FILE: b"{}", keys.LICENSE_FILE: b"licence"}


def publish(store: MemoryStore, version: int, files: dict[str, bytes] = FILES, task: str = "objects") -> bytes:
    entries = tuple(
        FileEntry(
            name=name,
            key=keys.model_file(task, version, name),
            sha256=hashlib.sha256(body).hexdigest(),
            size=len(body),
        )
        for name, body in files.items()
    )
    for entry in entries:
        store.put_once(entry.key, files[entry.name])
    manifest = Manifest(
        task=task, version=version, created_at="2026-01-01T00:00:00+00:00", files=entries, metrics={}, lineage={}
    )
    body = manifest.model_dump_json().encode()
    store.put_once(keys.model_file(task, version, keys.MANIFEST_FILE), body)
    return body


def point(store: MemoryStore, version: int, manifest: bytes, task: str = "objects") -> None:
    pointer = ServedPointer(
        task=task,
        version=version,
        manifest_sha256=hashlib.sha256(manifest).hexdigest(),
        promoted_at="2026-01-01T00:00:00+00:00",
    )
    store.put(keys.served_pointer(task), pointer.model_dump_json().encode())
