"""Benchmarks put their tables into the manual's pages."""

import re

import pytest

from benchmarks.tables import ROOT, Cells, Table


def test_a_table_replaces_its_predecessor_and_nothing_else(tmp_path, monkeypatch):
    monkeypatch.setattr("benchmarks.tables.read_processor", lambda: "Z80")
    page = tmp_path / "page.md"
    page.write_text("Before.\n<!-- speed:begin -->\nold\n<!-- speed:end -->\nAfter.\n")
    table = Table("speed", "way", "s", "ratio")
    table.add_row("ours", "1.5")
    table.show(page)
    before, written, origin, after = page.read_text().split("\n\n")
    assert (before, after) == ("Before.\n<!-- speed:begin -->", "<!-- speed:end -->\nAfter.\n")
    assert written == "| way | s | ratio |\n| --- | ---: | ---: |\n| ours | 1.5 |  |"
    assert origin.endswith("cores (Z80).")
    with pytest.raises(ValueError, match="has no table 'other'"):
        Table("other", "way").show(page)


def test_rows_in_a_known_order_are_measured_separately(tmp_path, monkeypatch):
    page = tmp_path / "page.md"
    page.write_text("<!-- t:begin -->\n| other | columns |\n| --- | --- |\n| a | 0 |\n<!-- t:end -->")
    for day, names in (("Monday", ["d", "b", "1.7M", "e"]), ("Tuesday", ["1.7M", "new"]), ("Friday", ["a"])):
        monkeypatch.setattr("benchmarks.tables.describe_machine", lambda day=day: f"on {day}")
        table = Table("t", "name", "day", order=["a", "b", "1.7M", "d", "e"])
        for name in names:
            table.add_row(name, day[0])
        table.write(page)
    assert page.read_text().splitlines()[4:-2] == [
        *("| a | F |", "| b | M |", "| 1.7M | T |", "| d | M |", "| e | M |", "| new | T |", ""),
        "Measured on Monday. For a: on Friday. For 1.7M, new: on Tuesday.",
    ]


def test_cells_replace_only_themselves(tmp_path):
    page = tmp_path / "page.md"
    page.write_text("<!-- ap:begin -->\n<!-- ap:end -->")
    first = {"central": {"a": "1", "b": "2"}, "published": {"b": "3"}}
    Cells("AP", first).put_into(page, "ap")
    Cells("AP", {"central": {"b": "4", "c": "5"}, "devices": {"a": "6"}}).put_into(page, "ap")
    assert page.read_text().splitlines()[2:-2] == [
        "| AP | a | b | c |",
        "| --- | ---: | ---: | ---: |",
        "| central | 1 | 4 | 5 |",
        "| published |  | 3 |  |",
        "| devices | 6 |  |  |",
    ]


def test_each_table_has_its_markers_in_its_page():
    checked = 0
    for script in (ROOT / "benchmarks").rglob("*.py"):
        text = script.read_text()
        for page in re.findall(r'add_write_option\(parser, "(.*)"\)', text):
            for name in (
                re.findall(r'Table\(\s*"(\w+)"', text)
                + re.findall(r'"(\w+)",\s*options.write', text)
                + re.findall(r'put_into\(options.write, "(\w+)"', text)
            ):
                assert f"<!-- {name}:begin -->" in (ROOT / page).read_text(), script.name
                checked += 1
    assert checked >= 10
