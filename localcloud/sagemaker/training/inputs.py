"""Prepare the input of a training job's program: its configuration, and its channels as files.

This is part of the embedded cloud's SageMaker. `life.py` calls `write_configuration` and `fetch_channels` before it
starts the program. They fill `base`, the folder that stands for /opt/ml, as SageMaker does.

A `Plan` is the parsed CreateTrainingJob request. A *channel* is one named input of the job: the S3 objects below a
prefix, or those that a *manifest* file lists. A `Place` is a bucket with a key or a prefix. `Storage` reads S3 with the
permissions of the job's role, and raises `StorageRefused` if it cannot.
"""

import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final

from localcloud.sagemaker.storage import Storage, StorageRefused
from localcloud.sagemaker.training.plan import Channel, Place, Plan

# SageMaker's names for a job's first host, and for the instance group of a job with one instance type.
HOST: Final = "algo-1"
GROUP: Final = "homogeneousCluster"


class InputFailed(Exception):
    """A job's data cannot be read; the text follows `ClientError: ` in SageMaker's message."""


def write_configuration(plan: Plan, base: Path) -> None:
    """Write the files of `input/config/`, and create the output folders."""
    for folder in ("input/config", "input/data", "model", "output/data", plan.checkpoint_folder):
        (base / folder).mkdir(parents=True, exist_ok=True)
    group = {"instance_group_name": GROUP, "instance_type": plan.instance_type, "hosts": [HOST]}
    written: dict[str, Any] = {
        "hyperparameters": dict(plan.hyperparameters),
        "inputdataconfig": {channel.name: dict(channel.described) for channel in plan.channels},
        "resourceconfig": {
            "current_host": HOST,
            "current_instance_type": plan.instance_type,
            "current_group_name": GROUP,
            "hosts": [HOST],
            "instance_groups": [group],
            "network_interface_name": "lo",
        },
    }
    if plan.checkpoints is not None:
        local = str(base / plan.checkpoint_folder)
        written["checkpointconfig"] = {"S3Uri": str(plan.checkpoints), "LocalPath": local}
    for name, document in written.items():
        (base / "input" / "config" / f"{name}.json").write_text(json.dumps(document))


def fetch_channels(plan: Plan, base: Path, storage: Storage, go_on: Callable[[], None]) -> None:
    """Download all objects of all channels to `input/data/<channel>/`.

    `go_on` is called before each object. It may raise an error to end the download, as when the job is stopped.

    Raises:
        InputFailed: an object cannot be read, or its name is not a valid file name.
    """
    for channel in plan.channels:
        folder = base / "input" / "data" / channel.name
        folder.mkdir()
        for name, place in _objects(channel, storage):
            go_on()
            fetch_object(storage, place, folder, name)


def fetch_object(storage: Storage, place: Place, folder: Path, name: str) -> None:
    """Download an object to a file with this name in a folder.

    Raises:
        InputFailed: the object cannot be read, or the name is not a valid file name.
    """
    # `.` or `..` in a name could lead outside the folder. An empty part comes from `//`, which the message then shows.
    if odd := {"", ".", ".."} & set(name.split("/")):
        problem = f"has an illegal char sub-sequence '{odd.pop() or '//'}' in it"
        raise InputFailed(f"Data download failed:Failed to download data. S3 key: {place} {problem}")
    try:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        storage.fetch(place.bucket, place.key, folder / name)
    except StorageRefused as error:
        raise InputFailed(f"Data download failed:Unable to download object {place} ({error})") from error
    except OSError as error:  # one object's name is another's folder, or the disk is full
        raise InputFailed(f"Data download failed:Unable to write object {place} ({error.strerror})") from error


def _objects(channel: Channel, storage: Storage) -> Iterator[tuple[str, Place]]:
    """Yield each object of a channel, as the name of its file in the channel's folder and its place in S3."""
    if channel.is_manifest:
        yield from _listed(channel.place, storage)
        return
    bucket = channel.place.bucket
    prefix = channel.place.key
    count = 0
    for key in keys_below(storage, channel.place):
        count += 1
        yield name_below(prefix, key), Place(bucket, key)
    if not count:
        raise InputFailed(f"Data download failed:No S3 objects found under S3 URL {channel.place}")


def keys_below(storage: Storage, place: Place) -> list[str]:
    """Return the keys that begin with the prefix, except for folders.

    Raises:
        InputFailed: the keys cannot be listed.
    """
    try:
        return [key for key in storage.keys(place.bucket, place.key) if not key.endswith("/")]
    except StorageRefused as error:
        raise InputFailed(f"Data download failed:Unable to list objects under {place} ({error})") from error


def name_below(prefix: str, key: str) -> str:
    """Return the name that an object gets in a channel's folder: its key without the prefix's folders.

    The key `a/b/c` gives `b/c` for the prefixes `a` and `a/`. If a prefix ends within a name, the whole name is kept:
    the key `a/bc` gives `bc` for the prefix `a/b`.
    """
    if prefix and not prefix.endswith("/") and key.startswith(f"{prefix}/"):
        prefix += "/"
    return key[prefix.rfind("/") + 1 :]


def _listed(place: Place, storage: Storage) -> Iterator[tuple[str, Place]]:
    """Yield the name and the place of each object in the manifest at `place`.

    A manifest is `[{"prefix": "s3://bucket/folder/"}, "name", ...]`, and an object's URL is the prefix and its name.
    """
    try:
        (first, *names) = json.loads(storage.read(place.bucket, place.key))
        prefix = first["prefix"]
        bucket = Place.of(prefix).bucket
    except StorageRefused as error:
        raise InputFailed(f"Data download failed:Unable to download object {place} ({error})") from error
    except (ValueError, TypeError, KeyError) as error:
        expected = 'expected a list of {"prefix": "s3://BUCKET/..."} and names'
        raise InputFailed(f"Data download failed:{place} is not a manifest: {expected}") from error
    for name in names:
        if not isinstance(name, str):
            raise InputFailed(f"Data download failed:{place} lists {name!r}, which is not a name")
        yield name, Place(bucket, Place.of(prefix + name).key)
