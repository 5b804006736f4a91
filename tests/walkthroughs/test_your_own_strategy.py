"""Execute the tutorials' own blocks in an empty folder, without a cloud."""

import re

import pytest

from tests.helpers.walkthroughs.page_reader import Reader

RESULT = r"^run .*loss ([\d.]+), accuracy ([\d.]+)\)$"


def test_a_reader_writes_a_strategy_and_compares_it(tmp_path) -> None:
    reader = Reader.of("your_own_strategy.md", tmp_path, tmp_path / "no-cloud", section="A rule for the server")
    found = [float(re.search(r"accuracy ([\d.]+)\)$", text, re.MULTILINE)[1]) for text in reader.follow().values()]
    shown = [float(number) for number in re.findall(r"^run .*accuracy ([\d.]+)\)$", reader.text, re.MULTILINE)]
    assert found == pytest.approx(shown, abs=0.08), "another processor rounds otherwise"
    assert found[0] != found[1]


def test_a_reader_writes_scaffold_in_forty_lines(tmp_path) -> None:
    reader = Reader.of("your_own_strategy.md", tmp_path, tmp_path / "no-cloud", section="SCAFFOLD: a client side")
    plain, own, built_in = (re.search(RESULT, text, re.MULTILINE).groups() for text in reader.follow().values())
    shown = [float(accuracy) for _, accuracy in re.findall(RESULT, reader.text, re.MULTILINE)]
    assert [float(accuracy) for _, accuracy in (plain, own, built_in)] == pytest.approx(shown, abs=0.02)
    assert own == built_in != plain
    assert len((reader.folder / "drift.py").read_text().splitlines()) <= 40
