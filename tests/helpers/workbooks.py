"""Write small workbooks in the format of spreadsheet programs."""

import zipfile
from collections.abc import Sequence
from pathlib import Path
from xml.sax.saxutils import escape

NAMES = (
    'xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main" '
    'xmlns:r="http://schemas.openxmlformats.org/officeDocument/2006/relationships"'
)
OFFICE = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
PACKAGE = "http://schemas.openxmlformats.org/package/2006"
TYPES = "application/vnd.openxmlformats-officedocument.spreadsheetml"


def write_workbook(
    path: Path, states: dict[str, str] | None = None, merged: Sequence[str] = (), /, **sheets: list[list[object]]
) -> None:
    """Write sheets with numbers, text and empty cells (None). `states` hide some, and all have the `merged` ranges."""
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as book:
        parts = "".join(
            f'<Override PartName="/xl/worksheets/sheet{at}.xml" ContentType="{TYPES}.worksheet+xml"/>'
            for at in range(1, len(sheets) + 1)
        )
        book.writestr(
            "[Content_Types].xml",
            f'<Types xmlns="{PACKAGE}/content-types"><Default Extension="rels" '
            'ContentType="application/vnd.openxmlformats-package.'
            'relationships+xml"/><Override PartName="/xl/workbook.xml" '
            f'ContentType="{TYPES}.sheet.main+xml"/>{parts}</Types>',
        )
        book.writestr("_rels/.rels", _relations([("officeDocument", "xl/workbook.xml")]))
        book.writestr(
            "xl/_rels/workbook.xml.rels",
            _relations([("worksheet", f"worksheets/sheet{at}.xml") for at in range(1, len(sheets) + 1)]),
        )
        entries = "".join(
            f'<sheet name="{name}" sheetId="{at}" state="{(states or {}).get(name, "visible")}" r:id="r{at}"/>'
            for at, name in enumerate(sheets, 1)
        )
        ranges = "".join(f'<mergeCell ref="{cells}"/>' for cells in merged)
        ranges = ranges and f"<mergeCells>{ranges}</mergeCells>"
        book.writestr("xl/workbook.xml", f"<workbook {NAMES}><sheets>{entries}</sheets></workbook>")
        for at, rows in enumerate(sheets.values(), 1):
            lines = "".join(f'<row r="{line}">{"".join(map(_cell, cells))}</row>' for line, cells in enumerate(rows, 1))
            book.writestr(
                f"xl/worksheets/sheet{at}.xml", f"<worksheet {NAMES}><sheetData>{lines}</sheetData>{ranges}</worksheet>"
            )


def write_open_document(path: Path, rows: list[list[object]]) -> None:
    """Write one sheet in LibreOffice's format."""
    kind = "application/vnd.oasis.opendocument.spreadsheet"
    names = "urn:oasis:names:tc:opendocument:xmlns"
    lines = "".join(f"<table:table-row>{''.join(map(_open_cell, cells))}</table:table-row>" for cells in rows)
    with zipfile.ZipFile(path, "w") as book:
        book.writestr("mimetype", kind)
        book.writestr(
            "META-INF/manifest.xml",
            f'<manifest:manifest xmlns:manifest="{names}:manifest:1.0">'
            f'<manifest:file-entry manifest:full-path="/" manifest:media-type="{kind}"/></manifest:manifest>',
        )
        book.writestr(
            "content.xml",
            f'<office:document-content xmlns:office="{names}:office:1.0" xmlns:table="{names}:table:1.0" '
            f'xmlns:text="{names}:text:1.0">'
            "<office:body><office:spreadsheet><table:table "
            f'table:name="porch">{lines}</table:table></office:spreadsheet></office:body>'
            "</office:document-content>",
        )


def _open_cell(value: object) -> str:
    """A pair is a value and the number of its merged rows, and None is a cell that it covers."""
    if value is None:
        return "<table:covered-table-cell/>"
    if isinstance(value, tuple):
        return _open_cell(value[0]).replace(" ", f' table:number-rows-spanned="{value[1]}" ', 1)
    if isinstance(value, str):
        return f'<table:table-cell office:value-type="string"><text:p>{escape(value)}</text:p></table:table-cell>'
    return f'<table:table-cell office:value-type="float" office:value="{value}"/>'


def _relations(targets: list[tuple[str, str]]) -> str:
    entries = "".join(
        f'<Relationship Id="r{at}" Type="{OFFICE}/{kind}" Target="{target}"/>'
        for at, (kind, target) in enumerate(targets, 1)
    )
    return f'<Relationships xmlns="{PACKAGE}/relationships">{entries}</Relationships>'


def _cell(value: object) -> str:
    if value is None:
        return "<c/>"
    if isinstance(value, str):
        return f'<c t="inlineStr"><is><t xml:space="preserve">{escape(value)}</t></is></c>'
    return f"<c><v>{value}</v></c>"
