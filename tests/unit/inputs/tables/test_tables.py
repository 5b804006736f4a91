"""A table in the formats of users, Windows and spreadsheet programs gives the same result,
or an error with the cause.
"""

import datetime
import random
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pyarrow as pa
import pyarrow.parquet
import pytest
from hypothesis import given, seed
from hypothesis import strategies as st

from edgetrain.contracts import TensorSpec
from edgetrain.datasets.holdout.train_test_split import HoldOut
from edgetrain.errors import DataFileInvalid
from edgetrain.inputs.tables import reading
from tests.helpers.fakes.tables import table_source
from tests.helpers.fakes.tasks import edited
from tests.helpers.workbooks import write_open_document, write_workbook

LABELS = ("low", "mild", "heiß")


def task(inputs=3, labels=LABELS):
    return edited(labels, name="weather", x=TensorSpec(name="x", shape=(inputs,)))


WEATHER = task()
X = [[18.5, -4.0, 1013.25], [21.0, 0.5, 998.0], [7.25, 12.0, 1002.5]]
Y = [0, 2, 1]
CLEAN = "temp,wind,pressure,label\n18.5,-4,1013.25,low\n21,0.5,998,heiß\n7.25,12,1002.5,mild\n"
GERMAN = CLEAN.replace(",", ";").replace(".", ",")


def read_table(path, of=WEATHER, label=None, **options):
    """Return the examples of the last table at `path`, as an import reads them."""
    source = table_source(of, path, HoldOut(share=0), label, **options)
    *_, part = source
    return SimpleNamespace(x=part.x, y=part.y, columns=source.columns, notes=source.notes)


def read(tmp_path, body, of=WEATHER, label=None, **options):
    (tmp_path / "a.csv").write_bytes(body if isinstance(body, bytes) else body.encode())
    return read_table(tmp_path, of, label, **options)


def refusal(tmp_path, body, *arguments, **options):
    with pytest.raises(DataFileInvalid) as caught:
        read(tmp_path, body, *arguments, **options)
    message = str(caught.value)
    assert message.startswith(str(tmp_path / "a.csv"))
    return message.removeprefix(str(tmp_path / "a.csv"))


def more(column, body=CLEAN):
    return "".join(f"{line},{cell}\n" for line, cell in zip(body.splitlines(), column, strict=True))


def numbered(separator):
    """Return the format of R's write.table, which has no name above the row numbers."""
    names, *rows = CLEAN.replace(",", separator).splitlines()
    return "\n".join([names, *(f'"{at}"{separator}{row}' for at, row in enumerate(rows, 1))])


SAME = {
    "as it is": CLEAN,
    "semicolons": CLEAN.replace(",", ";"),
    "tabs": CLEAN.replace(",", "\t"),
    "bars": CLEAN.replace(",", "|"),
    "decimal commas": GERMAN,
    "a line that names the separator": "sep=;\n" + GERMAN,
    "decimal commas between commas": "temp,wind,pressure,label\n"
    + '"18,5",-4,"1013,25",low\n21,"0,5",998,heiß\n"7,25",12,"1002,5",mild',
    "thousands marks": CLEAN.replace("1013.25", '"1,013.25"').replace("1002.5", '"1,002.5"'),
    "thousands points": GERMAN.replace("1013", "1.013").replace("1002", "1.002"),
    "thousands spaces": GERMAN.replace("1013", "1\u00a0013").replace("1002", "1\u202f002"),
    "apostrophes": CLEAN.replace("1013", "1'013").replace("1002", "1\u2019002"),
    "a title, a comment and groups": "Porch;;;\n\n# exported today\nInside;;Outside;\n" + CLEAN.replace(",", ";"),
    "units": CLEAN.replace("label\n", "label\n°C,m/s,hPa,\n"),
    "a source in the middle": CLEAN.replace("7.25", "Source: porch\n7.25"),
    "a row without a class": CLEAN + "1.5,2,3,\n",
    "a column of numbers with units": more(["weight", "4 kg", "5 kg", "7 kg"]),
    "rows with quoted names between commas": numbered(",").replace('"1"', '"9"'),
    "commas and spaces, and a time": more(["time", "2024-05-01 12:00", "2024-05-01 13:00", "2024-05-01 14:00"]).replace(
        ",", ", "
    ),
    "a comment and a source below": CLEAN + "\n# end\nSource: porch\n",
    "empty rows": CLEAN.replace("\n", "\n,,,\n  \n\n"),
    "an empty column": CLEAN.replace(",wind", ",,wind")
    .replace(",-4", ",,-4")
    .replace(",0.5", ",,0.5")
    .replace(",12", ",,12"),
    "trailing separators": CLEAN.replace("\n", ",,\n"),
    "trailing separators below the names": CLEAN.replace("\n", ",\n").replace("label,", "label"),
    "an index": "".join(f"{n},{line}\n" for n, line in zip(["", 5, 7, 8], CLEAN.splitlines(), strict=True)),
    "an index of rows that were shuffled": "".join(
        f"{n},{line}\n" for n, line in zip(["Unnamed: 0", 7, 3, 3], CLEAN.splitlines(), strict=True)
    ),
    "ids of a database": more(["Sample ID", 5001, 5002, 4990]),
    "two indices": "".join(
        f"{n},{line}\n"
        for n, line in zip(["Unnamed: 0.1,Unnamed: 0", "0,4", "1,2", "2,9"], CLEAN.splitlines(), strict=True)
    ),
    "dates without marks": more(["day", 20240131, 20240201, 20240201]),
    "seconds since 1970": more(["timestamp", 1704189600, 1704189605, 1704189610]),
    "times with a point": more(["time", "08.30", "08.45", "23.59"]),
    "an index that pandas named": "".join(
        f"{n},{line}\n" for n, line in zip(["Unnamed: 0", 0, 1, 2], CLEAN.splitlines(), strict=True)
    ),
    "spaces": CLEAN.replace(",", " "),
    "columns of one width, and a line below the names": "\n".join(
        "".join(f"{cell:<10}" for cell in line.split(","))
        for line in CLEAN.replace("label\n", "label\n----,----,--------,-----\n").splitlines()
    ),
    "columns that are aligned": CLEAN.replace(",", "    ").replace("\n", "  \n  "),
    "rows with numbers that have no name": numbered("\t"),
    "rows with numbers between spaces": numbered(" "),
    "another separator than the first line says": "sep=,\n" + GERMAN,
    "a column of remarks": more(["note", "checked", "", "n/a"]),
    "a column of times": more(["time", "2024-05-01 12:00", "2024-05-01 13:00", "1.5.2024"]),
    "a column of devices": more(["device", "porch", "porch-2", "A7"]),
    "an index with a name, and times": more(["nr", 1, 2, 3], more(["time", "12:00", "13:00", "14:00"])),
    "names twice, as of joined files": CLEAN.replace("21,", "temp,wind,pressure,label\n21,"),
    "names in a comment": "# " + CLEAN,
    "names in capitals": CLEAN.replace("temp,wind,pressure,label", " TEMP ,Wind,PRESSURE,Label"),
    "quotes": "\n".join(",".join(f'"{cell}"' for cell in line.split(",")) for line in CLEAN.splitlines()),
    "quotes after spaces": CLEAN.replace("low", ' "low" '),
    "full-width digits": CLEAN.replace("18.5", "\uff11\uff18\uff0e\uff15"),
    "typographic minus": CLEAN.replace("-4", "\u22124"),
    "brackets around negatives": CLEAN.replace("-4", "(4)"),
    "a minus behind": CLEAN.replace("-4", "4.0-"),
    "exponents": CLEAN.replace("1013.25", "1.01325E+03"),
    "numbers of classes": CLEAN.replace("low", "0").replace("mild", "1.0").replace("heiß", "2"),
    "numbers of classes with decimal commas": GERMAN.replace("low", "0,0")
    .replace("mild", "1,0")
    .replace("heiß", "2,0"),
    "classes in capitals": CLEAN.replace("low", "LOW").replace("heiß", "HEISS"),
    "line ends of Windows": CLEAN.replace("\n", "\r\n"),
    "line ends of old Macs": CLEAN.replace("\n", "\r"),
    "mixed line ends": CLEAN.replace("\n", "\r\n", 2),
    "a mark": "\ufeff" + CLEAN,
    "UTF-16": CLEAN.encode("utf-16"),
    "Excel's Unicode text": GERMAN.replace(";", "\t").encode("utf-16"),
    "windows-1252": CLEAN.encode("windows-1252"),
    "mac-roman": CLEAN.encode("mac-roman"),
    "cp850": CLEAN.encode("cp850"),
}


@pytest.mark.parametrize("body", SAME.values(), ids=SAME)
def test_the_same_table(tmp_path, body):
    table = read(tmp_path, body)
    np.testing.assert_array_equal(table.x, X)
    np.testing.assert_array_equal(table.y, Y)
    assert [name.lower() for name in table.columns] == ["temp", "wind", "pressure"]


REFUSED = {
    "an empty cell": (CLEAN.replace(",0.5,", ",,"), "line 3: wind is '': expected a number"),
    "NaN": (CLEAN.replace("21,", "NaN,"), "line 3: temp is 'NaN': expected a number"),
    "an error of a spreadsheet": (CLEAN.replace("21,", "#DIV/0!,"), "line 3: temp is '#DIV/0!'"),
    "a unit in a cell": (CLEAN.replace("7.25", "7.25 °C"), "line 4: temp is '7.25 °C': expected a number"),
    "a power": (CLEAN.replace("7.25", "10²"), "temp is '10²': expected a number"),
    "classes from 1": (
        CLEAN.replace("mild", "3"),
        "has label '3': expected one of low, mild, heiß, or 0 to 2 (classes are numbered from 0)",
    ),
    "a short row": (CLEAN.replace(",0.5", ""), "line 3 has 3 cells: expected 4"),
    "decimal commas without quotes": (CLEAN.replace("18.5", "18,5"), "line 2 has 5 cells: expected 4"),
    "a cut line": (CLEAN + "7.25,1", "line 5 has 2 cells: expected 4"),
    "both decimal marks": (
        GERMAN.replace("7,25", "7.25"),
        "temp has '7.25' and '18,5': expected one decimal mark",
    ),
    "a comma with two readings": (
        'temp,wind,pressure,label\n18,4,"1,013",low\n',
        "'1,013' may be 1.013 or 1013, and no other number decides which: expected '1,0130' or '1013'",
    ),
    "a point with two readings": ("temp;wind;pressure;label\n18;4;1.013;low\n", "'1.013' may be 1.013 or 1013"),
    "thousands with the decimal mark": (
        "temp;wind;lux;label\n18,5;4;734;low\n7,5;3;1,285;mild\n",
        (
            "lux has whole numbers and '1,285', which may have a separator between thousands: "
            "expected '1,2850' if it is a fraction"
        ),
    ),
    "one more column": (
        more(["weight", "4", "5.5", "7"], more(["note", "a", "b", "c"])),
        "4 input columns with numbers (temp, wind, pressure, weight; there are none in note): "
        "expected 3, as examples of task weather have this many numbers. --ignore-column leaves one out",
    ),
    "an index in the place of a column": (
        "".join(f"{n},{line.partition(',')[2]}\n" for n, line in zip(["", 0, 1, 2], CLEAN.splitlines(), strict=True)),
        (
            "column 1 (without a name) would be an input, but it counts the rows: expected 3 columns besides it, "
            "or a name for it"
        ),
    ),
    "an index of shuffled rows in the place of a column": (
        "".join(f"{n},{line.partition(',')[2]}\n" for n, line in zip(["", 7, 0, 2], CLEAN.splitlines(), strict=True)),
        "column 1 (without a name) would be an input, but it is an index or an id: expected 3",
    ),
    "ids in the place of a column": (
        CLEAN.replace("pressure", "ID").replace("1013.25", "101").replace("998", "103").replace("1002.5", "99"),
        "ID would be an input, but it is an index or an id: expected 3 columns besides it, or --keep-column ID",
    ),
    "dates in the place of a column": (
        CLEAN.replace("1013.25", "20240131").replace("998", "20240201").replace("1002.5", "20240201"),
        "pressure would be an input, but it has dates, times or ids, such as 20240131: expected 3 columns besides it",
    ),
    "seconds since 1970 in the place of a column": (
        CLEAN.replace("1013.25", "1704189600").replace("998", "1704189605").replace("1002.5", "1704189610"),
        "it has dates, times or ids, such as 1704189600",
    ),
    "times with a point in the place of a column": (
        CLEAN.replace("1013.25", "08.30").replace("998", "12.00").replace("1002.5", "23.59"),
        "pressure would be an input, but it has times or days, such as '08.30'",
    ),
    "days in the place of a column": (
        CLEAN.replace("1013.25", "31.12").replace("998", "02.01").replace("1002.5", "14.02"),
        "it has times or days, such as '02.01'",
    ),
    "no column of labels": (
        CLEAN.replace("label", "class"),
        (
            "there is no column label: expected one, or another name with --label-column; "
            "found temp, wind, pressure, class"
        ),
    ),
    "no names": (
        CLEAN.partition("\n")[2],
        "--label-column; the file has no header, so its columns are called 1 to 4",
    ),
    "an image": (b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR", " is not a table: expected text, a workbook or Parquet"),
    "two columns of labels": (CLEAN.replace("wind", "label"), ": 2 columns are named label: expected only one"),
    "an open quote": (
        CLEAN.replace("21,", '"21,'),
        "line 3 has a quote that is not closed: remove it",
    ),
    "a quote that a later row closes": (
        CLEAN.replace("21,", '"21,').replace("mild", 'mild"'),
        "line 4 has 1 cells: expected 4 (is a quote open?)",
    ),
    "a sum of numbered classes": (
        "temp,wind,pressure,label\n1,2,3,0\n2,3,4,0\n3,4,6,1\n4,4,4,0\n10,13,17,1\n",
        "line 6 is the sum of all rows above it: expected --totals skip, or --totals keep for an example",
    ),
    "a wrong byte": (
        CLEAN.replace("mild", "gr\u00fcn").encode("windows-1252"),
        "line 4 has label 'grün': expected one of low, mild, heiß, or 0 to 2 (not UTF-8: "
        "read as windows-1252; use --encoding to change it)",
    ),
    "a unit that opens a quote": (
        CLEAN.replace("label\n", 'label\n",m/s,hPa,\n'),
        "line 2 has a quote that is not closed",
    ),
    "rows with another separator than the names": (
        CLEAN.replace(",", ";").replace("temp;wind;pressure;label", "temp,wind,pressure,label"),
        "line 2 has 1 cells: expected 4 (its separator may differ from that of the names)",
    ),
    "nothing": ("\n", "has no rows: expected a table"),
}


@pytest.mark.parametrize(("body", "message"), REFUSED.values(), ids=REFUSED)
def test_what_is_wrong_or_has_two_readings_is_refused(tmp_path, body, message):
    assert message in refusal(tmp_path, body)


def test_totals_are_left_out_and_named(tmp_path):
    table = read(tmp_path, CLEAN + "46.75,8.5,3013.75,Total\n15.6,2.8,1004.6,Mean\n")
    np.testing.assert_array_equal(table.x, X)
    assert table.notes[0] == "Skipped rows with totals: a.csv, lines 5-6"


def test_a_table_without_rows_has_no_examples(tmp_path):
    (tmp_path / "a.csv").write_text("temp,wind,pressure,label\n")
    assert [*table_source(WEATHER, tmp_path, HoldOut())] == []


def test_a_point_between_commas_is_a_decimal_mark(tmp_path):
    assert read(tmp_path, "temp,wind,share,label\n1,4,100,low\n2,3,98.125,mild\n").x[1, 2] == 98.125


@pytest.mark.parametrize(("name", "numbers"), [("NO", (12, 9, 15)), ("ID", (7, 7, 3))])
def test_whole_numbers_that_are_no_index_are_learned_from(tmp_path, name, numbers):
    rows = "".join(f"{number},2,3,low\n" for number in numbers)
    assert read(tmp_path, f"{name},O3,CO,label\n{rows}").x[:, 0].tolist() == [*numbers]


def test_numbers_with_a_0_in_front_are_numbers_if_one_is_no_time(tmp_path):
    body = CLEAN.replace("1013.25", "08.30").replace("998", "12.75").replace("1002.5", "23.59")
    assert read(tmp_path, body).x[:, 2].tolist() == pytest.approx([8.3, 12.75, 23.59])


def test_long_numbers_that_stay_different_are_learned_from(tmp_path):
    body = CLEAN.replace("1013.25", "1575420000").replace("998", "2412000000").replace("1002.5", "5180000000")
    table = read(tmp_path, body)
    assert table.x[:, 2].tolist() == pytest.approx([1575420000, 2412000000, 5180000000])
    assert "Whole numbers of pressure above 16,777,216 are rounded to float32: a.csv" in table.notes


def test_thousands_separators_are_detected_far_from_whole_numbers(tmp_path):
    rows = ["18,5;4;2,000;low"] * 600 + ["18,5;4;734;low"]
    assert "lux has whole numbers and '2,000'" in refusal(tmp_path, "\n".join(["temp;wind;lux;label", *rows]))


@pytest.mark.parametrize("row", ["7,5;3;1,28;mild", "7,5;3;0,125;mild"])
def test_one_clear_fraction_decides_for_its_column(tmp_path, row):
    table = read(tmp_path, f"temp;wind;lux;label\n18,5;4;734;low\n7,5;3;1,285;mild\n{row}\n")
    assert table.x[:2, 2].tolist() == pytest.approx([734, 1.285])


@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_every_row_of_a_long_table_is_read(tmp_path, end):
    rows = [f"{row},{row / 8},0.5,{row % 3}" for row in range(20_000)]
    table = read(tmp_path, end.join(["a,b,c,label", *rows]), kept=("a",))
    np.testing.assert_array_equal(table.x[:, 0], np.arange(20_000))
    assert reading.read_table(tmp_path / "a.csv", reading.Reading()).lines.tolist() == [*range(2, 20_002)]


def test_a_number_in_an_example_is_no_name_of_a_column(tmp_path):
    assert "there is no column 2: expected one" in refusal(tmp_path, "a,b,c\n1,2,2\n2,0,2\n3,1,2\n", task(2), "2")
    assert read(tmp_path, "0,1,2\n1,2,2\n2,0,2\n3,1,2\n", task(2), "2", kept=("0",)).y.tolist() == [2, 2, 2]


def test_names_that_are_numbers_are_read_as_names(tmp_path):
    """As in UCI's wine data: the quality is a name, not a class number."""
    wines = '"pH";"alcohol";"quality"\n3.51;9.4;5\n3.2;9.8;6\n'
    np.testing.assert_array_equal(read(tmp_path, wines, task(2, ("4", "5", "6")), "quality").y, [1, 2])


# --- the order of the first table


def later(tmp_path, names=("temp", "wind", "pressure"), units=""):
    """Write a table that is read before `a.csv`, and return the task."""
    (tmp_path / "1.csv").write_text(f"{','.join(names)},label\n{units}1.5,2.5,3.5,low\n")
    return WEATHER


def test_columns_that_the_first_table_does_not_have_are_left_out(tmp_path):
    table = read(tmp_path, "hum,pressure,label,wind,temp\n4,3,low,2,1\n", later(tmp_path))
    np.testing.assert_array_equal(table.x, [[1, 2, 3]])
    assert "Skipped the column hum, which the task does not use: a.csv" in table.notes


@pytest.mark.parametrize(
    "names",
    ["label,PRESSURE,wind,temp", "label,pressure ,Wind,temp", "label,pressure,wind,temp,", ",label,pressure,wind,temp"],
)
def test_columns_are_put_into_the_order_of_the_first_table(tmp_path, names):
    row = "low,3,2,1"
    rows = [f"{at},{row}" if names.startswith(",") else row for at in range(2)]
    np.testing.assert_array_equal(read(tmp_path, "\n".join([names, *rows]), later(tmp_path)).x, [[1, 2, 3]] * 2)


def test_other_units_than_in_the_first_table_are_refused(tmp_path):
    form = later(tmp_path, units="°C,m/s,hPa,\n")
    body = "pressure,temp,wind,label\nhPa,°F,,\n998,70,3,low\n"
    assert f": temp is in °F: expected °C, as in {tmp_path / '1.csv'}" in refusal(tmp_path, body, form)
    assert read(tmp_path, body.replace("°F", "°C"), form).x.tolist() == [[70, 3, 998]]
    assert read(tmp_path, body.replace("°F", "in the shade"), form).x.tolist() == [[70, 3, 998]]


def test_accents_are_the_same_in_both_forms(tmp_path):
    body = "label,c,b,gru\u0308n\nlow,3,2,1\n"
    np.testing.assert_array_equal(read(tmp_path, body, later(tmp_path, ("gr\u00fcn", "b", "c"))).x, [[1, 2, 3]])


@pytest.mark.parametrize("body", ["b,A,a,label\n3,2,1,low\n", "A,a,b,label\n2,1,3,low\n"])
def test_names_that_differ_only_by_case_are_distinguished(tmp_path, body):
    np.testing.assert_array_equal(read(tmp_path, body, later(tmp_path, ("a", "A", "b"))).x, [[1, 2, 3]])


@pytest.mark.parametrize(
    ("names", "message"),
    [
        (
            "temp,wind,hum,label",
            "there is no column pressure: expected the columns of the first table; found temp, wind, hum, label",
        ),
        ("temp,wind,wind,label", "2 columns are named wind: expected only one"),
        (
            "temp,wind,,label",
            "there is no column pressure: expected the columns of the first table; found temp, wind, label",
        ),
        ("temp,wind,label", "there is no column pressure"),
    ],
)
def test_other_columns_are_named(tmp_path, names, message):
    assert message in refusal(tmp_path, f"{names}\n{'1,' * names.count(',')}low\n", later(tmp_path))


# --- workbooks and Parquet

ROWS = [["temp", "wind", "pressure", "label"], *([*x, LABELS[y]] for x, y in zip(X, Y, strict=True))]


@pytest.mark.parametrize(
    "rows",
    [
        ROWS,
        [["Porch"], [None], *ROWS, [None, None], ["Total", 8.5, 3013.75]],
        [[None, *cells, None] for cells in ROWS],
        [["temp", "wind", "pressure", "label"], *([*x, y] for x, y in zip(X, Y, strict=True))],
        [[str(cell).replace(".", ",") for cell in cells] for cells in ROWS],
    ],
)
def test_a_workbook(tmp_path, rows):
    write_workbook(tmp_path / "a.xlsx", notes=[["read me"]], data=rows)
    table = read_table(tmp_path / "a.xlsx")
    np.testing.assert_array_equal(table.x, X)
    np.testing.assert_array_equal(table.y, Y)


def test_workbooks_of_old_excel_and_of_libreoffice(tmp_path):
    write_open_document(tmp_path / "a.ods", ROWS)
    for path in (Path(__file__).with_name("porch.xls"), tmp_path / "a.ods"):
        table = read_table(path)
        np.testing.assert_array_equal(table.x, X)
        np.testing.assert_array_equal(table.y, Y)


def test_a_workbook_under_another_ending(tmp_path):
    write_workbook(tmp_path / "a.csv", data=ROWS)
    np.testing.assert_array_equal(read_table(tmp_path / "a.csv").x, X)


def test_a_workbooks_numbers_are_names_of_classes_too(tmp_path):
    write_workbook(tmp_path / "a.xlsx", data=[["pH", "quality"], [3.5, 5], [3.2, 6]])
    np.testing.assert_array_equal(read_table(tmp_path / "a.xlsx", task(1, ("4", "5", "6")), "quality").y, [1, 2])


@pytest.mark.parametrize(
    ("sheets", "message"),
    [
        ({"may": ROWS, "june": ROWS}, "the sheets may, june have the table's columns: expected only one"),
        (
            {"may": [*ROWS, [1, None, 3, "low"]]},
            "row 5: wind is '': expected a number",
        ),
    ],
)
def test_bad_workbooks(tmp_path, sheets, message):
    write_workbook(tmp_path / "a.xlsx", **sheets)
    with pytest.raises(DataFileInvalid) as caught:
        read_table(tmp_path / "a.xlsx")
    assert message in str(caught.value)


def parquet(path, **more):
    columns = {name: [row[at] for row in ROWS[1:]] for at, name in enumerate(ROWS[0])}
    pa.parquet.write_table(pa.table(columns | more), path)


def test_parquet(tmp_path):
    parquet(tmp_path / "a.parquet", __index_level_0__=[3, 5, 9])
    table = read_table(tmp_path / "a.parquet")
    np.testing.assert_array_equal(table.x, X)
    np.testing.assert_array_equal(table.y, Y)


def test_parquet_with_text_as_bytes(tmp_path):
    parquet(tmp_path / "a.parquet", label=[b"low", "heiß".encode(), b"mild"])
    np.testing.assert_array_equal(read_table(tmp_path / "a.parquet").y, Y)


@pytest.mark.parametrize(
    ("column", "message"),
    [
        ([1.5, None, 2.0], "row 2: wind is '': expected a number"),
        ([datetime.date(2024, 5, 1)] * 3, "row 1: wind is '2024-05-01': expected a number"),
        ([[1.0], [2.0, 4.0], [3.0]], "row 1: wind is '[1.0]': expected a number"),
    ],
)
def test_bad_parquet(tmp_path, column, message):
    parquet(tmp_path / "a.parquet", wind=column)
    with pytest.raises(DataFileInvalid) as caught:
        read_table(tmp_path / "a.parquet")
    assert message in str(caught.value)


@pytest.mark.parametrize("beginning", [b"PK\x03\x04", b"PAR1"])
def test_damaged_files(tmp_path, beginning):
    assert "Parquet" in (result := refusal(tmp_path, beginning + b"\0" * 100)) or "workbook" in result


# --- any table


@seed(17)
@given(table=st.data(), order=st.randoms(use_true_random=False))
def test_any_numbers_come_back_however_they_are_written(tmp_path_factory, table, order: random.Random):
    count = table.draw(st.integers(1, 6))
    x = np.round(table.draw(st.lists(st.tuples(*[st.floats(-1e6, 1e6)] * 3), min_size=count, max_size=count)), 2)
    x[0, 0] = 0.25  # one number with one reading
    y = [order.randrange(3) for _ in range(count)]
    comma, grouped, separator = table.draw(
        st.sampled_from([(False, False, ","), (False, True, ";"), (True, False, ";"), (True, True, "\t")])
    )

    def written(number: float) -> str:
        text = f"{number:,.2f}" if grouped else f"{number:.2f}"
        return text.translate({ord(","): ".", ord("."): ","}) if comma else text

    columns = order.sample(range(4), 4)
    rows = [["temp", "wind", "pressure", "label"]]
    rows += [[*map(written, numbers), LABELS[number]] for numbers, number in zip(x, y, strict=True)]
    body = "\n".join(separator.join(cells[at] for at in columns) for cells in rows)
    tmp_path = tmp_path_factory.mktemp("table")
    found = read(
        tmp_path,
        body.encode(table.draw(st.sampled_from(["utf-8", "utf-16", "cp1252"]))),
        later(tmp_path),
    )
    np.testing.assert_array_equal(found.x, np.float32(x))
    np.testing.assert_array_equal(found.y, y)


@pytest.mark.parametrize("encoding", ["utf-7", "punycode", "unicode_escape", "raw_unicode_escape"])
def test_a_codec_for_escapes_is_no_encoding(encoding):
    with pytest.raises(DataFileInvalid, match=f"the encoding '{encoding}' is unknown"):
        reading.read_table(Path("the body"), reading.Reading(encoding=encoding), b"a,b\n+2AA-,\\ud800\n")
