"""Public data sets that `--dataset` imports: their origins, and where their files are on this machine.

A data set is either a folder of images with boxes from a repository (`PublicDataset`), or a few files of arrays
(`PublicFiles` in `files.py`). Both are *pinned*: checksums fix their content, so that every user gets the same
examples.

`from_options.py` and `loading.py` look up a data set here by its name. They read the user's own copy if there is one
(`users_copy`), and otherwise `download.py` fetches the files.
"""

import hashlib
import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from edgetrain.common.text.folders import files_below
from edgetrain.common.text.paths import from_home
from edgetrain.datasets.public.files import CIFAR10, FASHION_MNIST, HEART, MNIST, SHAKESPEARE, PublicFiles
from edgetrain.errors import DatasetUnavailable, UsageError

#: Names a folder with one subfolder for each data set. If it is set, nothing is downloaded.
VARIABLE: Final = "EDGETRAIN_DATASETS"
#: Extensions of the files whose line ends Git changes on Windows.
TEXT: Final = (".txt", ".xml")


@dataclass(frozen=True)
class PublicDataset:
    """A data set in Pascal VOC's format, in the `folder` of a `repository` on GitHub at one `commit`.

    `digests` are the checksums of its subfolders (`hash_files`). The archive itself has none, because the bytes of
    GitHub's archives may change while their contents do not. `kilobytes` is the archive's approximate size.
    """

    name: str
    repository: str
    commit: str
    folder: str
    digests: Mapping[str, str]
    kilobytes: int
    #: What the data set is, and who made it.
    credit: str
    licence: str

    @property
    def url(self) -> str:
        """Return the URL of the commit's archive."""
        return f"{self.repository}/archive/{self.commit}.tar.gz"

    @property
    def checkout(self) -> str:
        """Return the name of the folder that `git clone` creates."""
        return self.repository.rpartition("/")[2]

    @property
    def archive_folder(self) -> str:
        """Return the name of the folder in the archive."""
        return f"{self.checkout}-{self.commit}"

    def is_in(self, folder: Path) -> bool:
        """Return whether a folder has exactly the pinned files."""
        if not folder.is_dir():
            return False
        files = list(files_below(folder))
        # The files of each pinned subfolder. `complete` is false if there is any file outside them.
        parts = {part: [file for file in files if file.is_relative_to(folder / part)] for part in self.digests}
        complete = sum(map(len, parts.values())) == len(files)
        return complete and all(hash_files(folder, parts[part]) == digest for part, digest in self.digests.items())

    def remedy(self) -> str:
        """Return which files to put where, for the end of an error message."""
        return (
            f"get {self.url} on another machine, unpack it into a folder DIR, "
            f"so that DIR/{self.archive_folder}/{self.folder} has {', '.join(self.digests)}"
        )


BCCD: Final = PublicDataset(
    name="bccd",
    repository="https://github.com/Shenggan/BCCD_Dataset",
    commit="d272fb14cdff6e473fafeeeba32aba5f560e9e43",
    folder="BCCD",
    digests={
        "Annotations": "629283303fdb14c23e3aa19f7f0e6809633e40c7ebfa2ed06236035d7665539e",
        "ImageSets": "5fc166cabbd065975a115341e2cd62aa574d666f4791465fec287d993074aef9",
        "JPEGImages": "4ee43cbc652934bcdb711870cd9ec225ae733e89a785b2c248a044c7c468c2e0",
    },
    kilobytes=7_500,
    credit="BCCD, 364 photographs of blood cells, by shenggan; images and boxes by cosmicad and akshaylamba",
    licence="MIT",
)
DATASETS: Final[dict[str, PublicDataset | PublicFiles]] = {
    BCCD.name: BCCD,
    **{dataset.name: dataset for dataset in (MNIST, FASHION_MNIST, CIFAR10, HEART, SHAKESPEARE)},
}


def public_dataset(name: str) -> PublicDataset | PublicFiles:
    """Return a data set by its name. Letter case, hyphens and underscores in the name are ignored.

    Raises:
        UsageError: there is no such data set.
    """
    for known, dataset in DATASETS.items():
        if known.replace("-", "") == name.lower().replace("-", "").replace("_", ""):
            return dataset
    raise UsageError(
        f"the data set {name} is unknown: expected {', '.join(DATASETS)}; for your own files see docs/data.md"
    )


def format_credit(dataset: PublicDataset | PublicFiles) -> str:
    """Return the line with a data set's authors, URL and licence, which is shown whenever the data set is used."""
    address = dataset.origin if isinstance(dataset, PublicFiles) else dataset.repository
    return f"{dataset.credit} ({address}). Licence: {dataset.licence}."


def without_network(dataset: PublicDataset | PublicFiles) -> str:
    """Return how to get a data set without a download, for the end of an error message."""
    return f"{dataset.remedy()}, and set {VARIABLE}=DIR"


def users_copy(dataset: PublicDataset | PublicFiles) -> Path | None:
    """Return a data set's folder below the one that `EDGETRAIN_DATASETS` names; None if the variable is not set.

    Raises:
        DatasetUnavailable: it is not there.
    """
    if not os.environ.get(VARIABLE):
        return None
    top = from_home(os.environ[VARIABLE])
    names = [dataset.name]
    inner = ""
    if not isinstance(dataset, PublicFiles):  # the user may have cloned the repository, or unpacked its archive
        names += [dataset.checkout, dataset.archive_folder]
        inner = dataset.folder
    # The data may be in the repository's subfolder `inner`, or directly in the named folder.
    for name in names:
        for folder in (top / name / inner, top / name):
            if folder.is_dir():
                return folder
    raise DatasetUnavailable(
        f"{VARIABLE} is {top}, which has no folder {' or '.join(names[:2])}: unset the variable to download the files, "
        f"or {without_network(dataset)}"
    )


def hash_files(folder: Path, files: list[Path]) -> str:
    """Return the SHA-256 of what `sha256sum` prints for files, sorted by their paths relative to `folder`.

    In text files, CRLF counts as LF, so that a clone made on Windows has the same hash.
    """
    digest = hashlib.sha256()
    for name in sorted(file.relative_to(folder).as_posix() for file in files):
        body = (folder / name).read_bytes()
        content = hashlib.sha256(body.replace(b"\r\n", b"\n") if name.endswith(TEXT) else body)
        digest.update(f"{content.hexdigest()}  {name}\n".encode(errors="surrogateescape"))
    return digest.hexdigest()
