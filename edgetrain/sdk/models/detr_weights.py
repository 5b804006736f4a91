"""Get DETR's weights from the Hugging Face hub, or from a file that the user has put in place."""

import hashlib
from collections.abc import Callable
from pathlib import Path

from safetensors.numpy import load

from edgetrain.errors import PackageMissing
from edgetrain.tasks.detr.description import REPOSITORY, REVISION, WEIGHTS, WEIGHTS_BYTES, WEIGHTS_SHA256
from edgetrain.tasks.model_writer import Array


def read_weights(folder: Path, say: Callable[[str], None]) -> dict[str, Array]:
    """Return the weights by name. They come from `folder` if it has their file, and otherwise from the hub's client and its cache.

    Raises:
        PackageMissing: the download failed, or the file has other bytes than the published one.
    """
    own = folder / WEIGHTS
    file = own if own.exists() else _downloaded(own, say)
    body = file.read_bytes()
    if hashlib.sha256(body).hexdigest() != WEIGHTS_SHA256:
        # The hub's cache holds a link; the client would link the damaged file again.
        raise PackageMissing(
            f"{file} is not {WEIGHTS} of {REPOSITORY}, which has the SHA-256 {WEIGHTS_SHA256}: "
            f"delete {file.resolve()}, and run the command again"
        )
    return load(body)


def _downloaded(instead: Path, say: Callable[[str], None]) -> Path:
    from huggingface_hub import hf_hub_download, try_to_load_from_cache

    cached = try_to_load_from_cache(REPOSITORY, WEIGHTS, revision=REVISION)
    if isinstance(cached, str):
        return Path(cached)
    say(f"downloading {REPOSITORY} ({WEIGHTS_BYTES / 1e6:.0f} MB) from the Hugging Face hub")
    try:
        return Path(hf_hub_download(REPOSITORY, WEIGHTS, revision=REVISION))
    except (
        Exception
    ) as error:  # the client passes on the errors of its HTTP libraries, which differ between its releases
        raise PackageMissing(
            f"{REPOSITORY} could not be downloaded from the Hugging Face hub ({type(error.__cause__ or error).__name__}: "
            f"{error.__cause__ or error}): try again, or download its file {WEIGHTS} on another machine and save it as {instead}"
        ) from error
