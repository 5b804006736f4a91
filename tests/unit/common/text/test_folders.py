"""Select the files of a folder."""

from edgetrain.common.text.folders import files_below, files_in


def test_endings_may_be_in_capitals_and_hidden_files_are_left_out(tmp_path):
    for name in ("b.JSON", "a.json", "c.txt", "._a.json", "~$a.json"):
        (tmp_path / name).touch()
    (tmp_path / "d.json").mkdir()
    assert [path.name for path in files_in(tmp_path, {".json"})] == ["a.json", "b.JSON"]


def test_links_are_followed_but_not_in_a_circle(tmp_path):
    for name in ("set/b.jpg", "set/.hidden/c.jpg", "set/__MACOSX/b.jpg", "photos/a.jpg"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    for name, target in (("set/images", "photos"), ("photos/back", "set"), ("set/up", "."), ("set/gone", "gone")):
        (tmp_path / name).symlink_to(tmp_path / target)
    assert list(files_below(tmp_path / "set")) == [tmp_path / "set/b.jpg", tmp_path / "set/images/a.jpg"]
