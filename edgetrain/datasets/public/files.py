"""Public data sets that are a few files with examples of classes: their addresses, checksums and credit."""

import gzip
import hashlib
import string
import zlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from edgetrain.datasets.public.readers import Owned, Pooled, read_cifar, read_heart, read_idx, read_plays, read_unpacked
from edgetrain.tasks.builtin.shakespeare import Shakespeare


@dataclass(frozen=True)
class PublicFiles:
    """A public data set that consists of a few files.

    Attributes:
        name: Its name for `--dataset`.
        origin: The URL below which the files are.
        digests: The SHA-256 of each file, by name. That of a single gzipped file is of its unpacked content, because
            distributions compress it differently. A `.tar.gz` archive is hashed as it is.
        kilobytes: The approximate size of the download.
        credit: What it is, and who made it.
        licence: Its licence.
        read: Turns the files, in the order of `digests`, into training and test arrays: one pair of sets (`Pooled`), or
            one for each owner (`Owned`).
        shape: The shape of an example.
        labels: The classes.
        owners: What its clients are, such as `hospitals`, if it has its own.
    """

    name: str
    origin: str
    digests: Mapping[str, str]
    kilobytes: int
    credit: str
    licence: str
    read: Callable[[Sequence[Path]], Pooled | Owned]
    shape: tuple[int, ...]
    labels: tuple[str, ...]
    owners: str | None = None
    #: The alphabet, if examples are text.
    characters: str = ""

    def find_pinned(self, folder: Path, name: str) -> Path | None:
        """Return a folder's file of this name, compressed or not, if it has the pinned content."""
        candidates = [folder / name]
        if name.endswith(".gz"):
            candidates.append(folder / name.removesuffix(".gz"))
        for file in candidates:
            if file.is_file() and _digest(file) == self.digests[name]:
                return file
        return None

    def remedy(self) -> str:
        """Return which files to put where, for the end of an error message. `DIR` is any folder of the user's."""
        return f"get {', '.join(self.digests)} from {self.origin}/ on another machine, into a folder DIR/{self.name}"


def _digest(file: Path) -> str | None:
    """Return the SHA-256 of a file's content; None if it cannot be unpacked."""
    try:
        return hashlib.sha256(read_unpacked(file)).hexdigest()
    except gzip.BadGzipFile, zlib.error, EOFError:
        return None


#: The address is that of TensorFlow Datasets (`url_checksums/mnist.txt`).
MNIST: Final = PublicFiles(
    name="mnist",
    origin="https://storage.googleapis.com/cvdf-datasets/mnist",
    digests={
        "train-images-idx3-ubyte.gz": "ba891046e6505d7aadcbbe25680a0738ad16aec93bde7f9b65e87a2fc25776db",
        "train-labels-idx1-ubyte.gz": "65a50cbbf4e906d70832878ad85ccda5333a97f0f4c3dd2ef09a8a9eef7101c5",
        "t10k-images-idx3-ubyte.gz": "0fa7898d509279e482958e8ce81c8e77db3f2f8254e26661ceb7762c4d494ce7",
        "t10k-labels-idx1-ubyte.gz": "ff7bcfd416de33731a308c3f266cc351222c34898ecbeaf847f06e48f7ec33f2",
    },
    kilobytes=11_600,
    credit="MNIST, 70,000 handwritten digits, by Yann LeCun, Corinna Cortes and Christopher Burges, from NIST's data",
    licence="CC BY-SA 3.0",
    read=read_idx,
    shape=(28, 28, 1),
    labels=tuple(string.digits),
)
FASHION_MNIST: Final = PublicFiles(
    name="fashion-mnist",
    origin="https://raw.githubusercontent.com/zalandoresearch/fashion-mnist/b2617bb6d3ffa2e429640350f613e3291e10b141/data/fashion",
    digests={
        "train-images-idx3-ubyte.gz": "c59f468a2f672dc815687fe0f83887768d799fd8a3f3276145d20f83aa44d888",
        "train-labels-idx1-ubyte.gz": "bad3541b69d912435c50bb6ba87bec294ff4f6a2e1246121d8633921760443d9",
        "t10k-images-idx3-ubyte.gz": "5b4141f0afbad91edebe8549f8fcffe087ea10ca49f1dbef5c9a5cd8815ce37b",
        "t10k-labels-idx1-ubyte.gz": "0402a96d92fd2663957122ceb108a494c5af83dab82d92729df917d7dec38c34",
    },
    kilobytes=30_900,
    credit="Fashion-MNIST, 70,000 images of clothes, by Han Xiao, Kashif Rasul and Roland Vollgraf, Zalando SE",
    licence="MIT",
    read=read_idx,
    shape=(28, 28, 1),
    labels=("T-shirt/top", "Trouser", "Pullover", "Dress", "Coat", "Sandal", "Shirt", "Sneaker", "Bag", "Ankle boot"),
)
#: The address and the checksum are those of TensorFlow Datasets (`url_checksums/cifar10.txt`).
CIFAR10: Final = PublicFiles(
    name="cifar10",
    origin="https://www.cs.toronto.edu/~kriz",
    digests={"cifar-10-binary.tar.gz": "c4a38c50a1bc5f3a1c5537f2155ab9d68f9f25eb1ed8d9ddda3db29a59bca1dd"},
    kilobytes=170_100,
    credit="CIFAR-10, 60,000 small photographs, by Alex Krizhevsky, Vinod Nair and Geoffrey Hinton",
    licence="none is stated; cite Krizhevsky, Learning Multiple Layers of Features from Tiny Images (2009)",
    read=read_cifar,
    shape=(32, 32, 3),
    labels=("airplane", "automobile", "bird", "cat", "deer", "dog", "frog", "horse", "ship", "truck"),
)
#: The address is that of FLamby's download script, and these files have the MD5 sums that it expects.
HEART: Final = PublicFiles(
    name="heart",
    origin="https://archive.ics.uci.edu/ml/machine-learning-databases/heart-disease",
    digests={
        "processed.cleveland.data": "a74b7efa387bc9d108d7d0115d831fe9b414b29ae7124f331b622b4efa0427c8",
        "processed.hungarian.data": "d1ad108f785768cd3d7e82dc522e6f5a61eea93cccfb3a46ee8076f73fc3d796",
        "processed.switzerland.data": "834a405ccf5b66ab4056bb77794adc8df0b7125186454c0a1d002d33c6c3b314",
        "processed.va.data": "e7c93d8d0d2acdadfa4c5e8de768e2191e7f618b952e29623f1f0d5949ff6b8f",
    },
    kilobytes=40,
    credit=(
        "Heart Disease, patients of four hospitals, by Janosi, Steinbrunn, Pfisterer and Detrano (1988), "
        "prepared as in FLamby"
    ),
    licence="CC BY 4.0",
    read=read_heart,
    shape=(13,),
    labels=("no disease", "disease"),
    owners="hospitals",
)
SHAKESPEARE: Final = PublicFiles(
    name="shakespeare",
    origin="https://raw.githubusercontent.com/karpathy/char-rnn/6f9487a6fe5b420b7ca9afb0d7c078e37c1d1b4e/data/tinyshakespeare",
    digests={"input.txt": "86c4e6aa9db7c042ec79f339dcb96d42b0075e16b8fc2e86bf0ca57e2dc565ed"},
    kilobytes=1_120,
    credit="Tiny Shakespeare, a part of William Shakespeare's plays, collected by Andrej Karpathy",
    licence="public domain",
    read=read_plays,
    shape=Shakespeare.x.shape,
    labels=Shakespeare.labels,
    owners="speakers",
    characters=Shakespeare.characters,
)
