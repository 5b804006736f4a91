"""A public data set of four images."""

from dataclasses import replace
from pathlib import Path

from edgetrain.common.text.folders import files_below
from edgetrain.datasets.public.catalogue import BCCD, PublicDataset, hash_files
from tests.helpers.fakes.box_sets import voc, write_files

FILES = {
    **{f"BCCD/Annotations/{stem}.xml": voc() for stem in "abcd"},
    **{f"BCCD/JPEGImages/{stem}.jpg": None for stem in "abcd"},
    "BCCD/ImageSets/Main/train.txt": "a\nb\nc\n",
    "BCCD/ImageSets/Main/test.txt": "d\n",
    "README.md": "Blood cells",
}


def small_dataset(checkout: Path, origin: str) -> PublicDataset:
    """Write a checkout, and return a data set that pins its files and has its repository at `origin`."""
    folder = write_files(checkout, FILES) / BCCD.folder
    digests = {part: hash_files(folder, list(files_below(folder / part))) for part in BCCD.digests}
    return replace(BCCD, repository=f"{origin}/{BCCD.checkout}", digests=digests, kilobytes=20)
