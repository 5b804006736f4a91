"""Every line of a table of texts is a row, or is named in a note or an error."""

from pathlib import Path

import pytest

from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables import text_rows
from edgetrain.inputs.tables.reading import JOINED, Reading, read_table

MESSAGES = "ham\tsee you at home\nspam\twin a prize now\nham\tcall me back later\n"


def read(text, **reading):
    return read_table(Path("a.txt"), Reading(**reading), text.encode())


@pytest.mark.parametrize("piece", [7, 2**22])
@pytest.mark.parametrize("form", ["{text}\t{label}\n", "{label}\t{text}\r\n"])
@pytest.mark.parametrize(
    "texts",
    [
        ['"Never, again', "dull", 'a so-called "plot"', "fine"],
        ["fine", '"one', '"two', '"three', "dull"],
        ['"beyond the longest cell', *["long" * 9_000] * 5],
    ],
    ids=["closed by another text", "never closed", "too long"],
)
def test_between_tabs_a_stray_quote_is_part_of_its_text(texts, form, piece, monkeypatch):
    monkeypatch.setattr(text_rows, "PIECE_CHARACTERS", piece)
    rows = "".join(form.format(text=text, label="bad") for text in texts)
    table = read(form.format(text="text", label="label") + rows)
    assert table.columns[table.find("text")].tolist() == texts
    assert table.lines.tolist() == [*range(2, len(texts) + 2)]


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ('text,label\nfine,good\n"never,bad\ndull,bad\nthe "plot",bad\n', 3),
        ('label;text\nbad;"never\nbad;dull\n', 2),
        ('label,"text\nbad,dull\nbad,the "plot"\ngood,fine\n', 1),
        ('text\n"never\ndull\nthe "plot"\n', 2),
    ],
)
def test_with_other_separators_its_line_is_named(text, line):
    with pytest.raises(DataFileInvalid, match=f"line {line} has a quote that is not closed"):
        read(text, names=("text", "label"))


@pytest.mark.parametrize("separator", ",\t")
@pytest.mark.parametrize(
    ("row", "is_named"),
    [
        ('1,"two\nlines",bad', False),
        ('1,"well, two\nlines, ""really""",bad', True),
        ('1,"never,bad\n2,again",bad', True),
        ('1,"two\nso-called "lines",bad', True),
    ],
)
def test_a_cell_of_several_lines_is_named_if_they_may_be_rows(row, is_named, separator):
    table = read(f"id,text,label\n{row}\n3,fine,good\n".replace(",", separator))
    assert table.lines.tolist() == [3, 4]
    assert table.notes == [(JOINED, "a.txt, lines 2-3")] * is_named


def test_a_first_message_is_not_taken_for_the_names():
    assert read(MESSAGES).lines.tolist() == [1, 2, 3]
    assert read(f"kind\twhat was written\n{MESSAGES}").names == ("kind", "what was written")


@pytest.mark.parametrize("separator", ",\t")
def test_a_word_of_a_message_is_not_taken_for_a_name(separator):
    text = f"{MESSAGES}ham\tmy class is over\nspam\tcall 555 right now\nham\tok\n".replace("\t", separator)
    table = read(text, names=("label", "class"))
    assert (table.names, len(table)) == (("1", "2"), 6)


def test_a_class_and_a_single_word_may_be_names_or_a_message():
    text = f"spam\ttext\n{MESSAGES}"
    with pytest.raises(DataFileInvalid, match="may be names or an example: expected --header or --no-header"):
        read(text)
    assert read(text, names=("text",)).names == ("spam", "text")
