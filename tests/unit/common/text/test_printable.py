import json

import pytest

from edgetrain.common.text.printable import printable, printable_json, shortened

#: Terminal escape sequences: write to the clipboard, erase a line, set the title, a short form of C1, a link.
ESCAPES = ("\x1b]52;c;eA==\x07", "\x1b[2K", "\x1b]0;title\x07", "\x9b2J", "\x1b]8;;https://example.org\x1b\\x")


@pytest.mark.parametrize("escape", ESCAPES)
def test_nothing_commands_a_terminal(escape: str) -> None:
    shown = printable(f"broken{escape}all is well")
    assert shown.startswith("broken\ufffd")
    assert not any(ord(character) < 32 or 127 <= ord(character) < 160 for character in shown)


def test_text_stays_as_it_is() -> None:
    text = "Größe\t5 µm, 大きさ, مقاس, 👩\u200d🔬, $x$ [red] {y}\nsecond line"
    assert printable(text) == text


def test_a_line_is_not_written_over() -> None:
    assert printable("10 %\r20 %\r\ndone") == "10 %\n20 %\ndone"


@pytest.mark.parametrize("mark", ["\u202e", "\u2067", "\u061c", "\u200f", "\u2028", "\ud800"])
def test_no_mark_turns_the_text_behind_it(mark: str) -> None:
    assert printable(f"a{mark}b") == "a\ufffdb"


def test_json_keeps_its_values() -> None:
    value = {"name\x9b": ["".join(ESCAPES), "\u202e", "\x7f", "\ud800", "é"]}
    written = printable_json(json.dumps(value, ensure_ascii=False, indent=1))
    assert json.loads(written) == value
    assert printable(written) == written
    assert "é" in written


def test_a_note_lists_ten_lines_of_each_file_and_counts_the_others():
    first = "Unknown categories (D): a.csv, lines 2-3, 5, 7, 9, 11, 13, 15, 17, 19, 211"
    assert shortened(first) == first
    assert shortened(f"{first}, 300-1399, 1500, 2025.csv, line 4") == f"{first} and 1,101 more, 2025.csv, line 4"
