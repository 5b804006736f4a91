"""Create and extract SageMaker's archives."""

import io
import tarfile

import pytest

from edgetrain.common.archives import unpack


def packed(*members: tuple[str, bytes, bytes]) -> bytes:
    """Return an archive with members (name, content, type)."""
    written = io.BytesIO()
    with tarfile.open(fileobj=written, mode="w:gz") as archive:
        for name, content, kind in members:
            info = tarfile.TarInfo(name)
            info.size = len(content)
            info.type = kind
            info.linkname = "/etc/passwd"
            archive.addfile(info, io.BytesIO(content))
    return written.getvalue()


def test_files_and_folders(tmp_path):
    body = packed(
        ("./", b"", tarfile.DIRTYPE),
        ("./a/b", b"1", tarfile.REGTYPE),
        ("c", b"", tarfile.REGTYPE),
        ("d", b"", tarfile.DIRTYPE),
    )
    unpack(body, tmp_path / "new")
    assert (tmp_path / "new" / "a" / "b").read_bytes() == b"1"
    assert {path.name for path in (tmp_path / "new").iterdir()} == {"a", "c", "d"}


@pytest.mark.parametrize(
    "member",
    [
        ("../outside", b"x", tarfile.REGTYPE),
        ("../outside/../new/inside", b"x", tarfile.REGTYPE),
        ("/outside", b"x", tarfile.REGTYPE),
        ("link", b"", tarfile.SYMTYPE),
        ("link", b"", tarfile.LNKTYPE),
        ("device", b"", tarfile.CHRTYPE),
    ],
)
def test_anything_else_is_refused(tmp_path, member):
    with pytest.raises(tarfile.TarError, match=r"is not a file or folder inside the archive"):
        unpack(packed(member), tmp_path / "new")
    assert not (tmp_path / "outside").exists()


def test_a_link_that_the_folder_has_is_not_followed_out_of_it(tmp_path):
    (tmp_path / "new").mkdir()
    (tmp_path / "new" / "link").symlink_to(tmp_path)
    with pytest.raises(tarfile.OutsideDestinationError):
        unpack(packed(("link/outside", b"x", tarfile.REGTYPE)), tmp_path / "new")
    assert not (tmp_path / "outside").exists()


def test_an_unpacked_file_is_new(tmp_path):
    """With the archive's time, Python could take the bytecode of an earlier file of the same size for its own."""
    unpack(packed(("task.py", b"x", tarfile.REGTYPE)), tmp_path)
    assert (tmp_path / "task.py").stat().st_mtime > 0


def test_an_invalid_archive(tmp_path):
    with pytest.raises(tarfile.TarError):
        unpack(b"no", tmp_path)
