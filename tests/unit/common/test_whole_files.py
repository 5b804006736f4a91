"""Folders appear whole or not at all."""

import pytest

from edgetrain.common.whole_files import create_folder, write_files


def test_a_folder_appears_when_it_is_complete(tmp_path):
    folder = tmp_path / "cache" / "entry"
    with create_folder(folder) as unfinished:
        write_files(unfinished, {"deep/file": b"body"})
        assert not folder.exists()
    assert (folder / "deep/file").read_bytes() == b"body"
    assert list(folder.parent.iterdir()) == [folder]


def test_a_failure_leaves_nothing(tmp_path):
    with pytest.raises(TypeError), create_folder(tmp_path / "entry") as unfinished:
        write_files(unfinished, {"first": b"", "second": None})
    assert list(tmp_path.iterdir()) == []


def test_of_two_writers_the_first_to_finish_wins(tmp_path):
    with create_folder(tmp_path / "entry") as slow, create_folder(tmp_path / "entry") as quick:
        write_files(slow, {"slow": b""})
        write_files(quick, {"quick": b""})
    assert [path.name for path in tmp_path.rglob("*")] == ["entry", "quick"]


def test_a_file_in_its_place_is_an_error(tmp_path):
    (tmp_path / "entry").touch()
    with pytest.raises(NotADirectoryError), create_folder(tmp_path / "entry"):
        pass
