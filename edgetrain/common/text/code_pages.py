"""Detect the code page of text that is not Unicode by the words that it must contain."""

import re
from collections.abc import Collection
from typing import Final

from edgetrain.common.text.decoding import decode
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid

#: Code pages of Windows, old Macs and DOS, the most frequent first.
CODE_PAGES: Final = (
    *("windows-1252", "windows-1250", "windows-1251", "windows-1253", "windows-1254", "windows-1257"),
    *("windows-1255", "windows-1256", "windows-1258", "gb18030", "cp932", "cp949", "big5"),
    *("mac-roman", "cp850", "cp852", "cp866", "koi8-r"),
)
#: Cells with non-ASCII characters. Bars are not separators here: some code pages use their byte in letters.
CELLS: Final = re.compile(rb"[^,;\t\"\x00-\x1f]*[\x80-\xff][^,;\t\"\x00-\x1f]*")


def decode_known(body: bytes, where: str, encoding: str | None, known: Collection[str]) -> tuple[str, str]:
    """Decode a table's text; return it with a remark about remaining doubts, for the end of an error message.

    Text that is not Unicode is decoded with the code page that gives the most `known` words, the names of classes and columns. Numbers do
    not depend on the code page.

    Raises:
        DataFileInvalid: two code pages give different known words, or the bytes are not text in `encoding`.
    """
    try:
        return decode(body, where, encoding), _also_utf8(body, encoding)
    except DataFileInvalid as error:
        wrong = error.__cause__
        if encoding is not None or not isinstance(wrong, UnicodeDecodeError):
            raise
        page = _code_page(set(CELLS.findall(body)), where, {plain(word) for word in known})
        if page is None:
            raise
        line = body.count(b"\n", 0, wrong.start) + 1
        return body.decode(
            page, "replace"
        ), f" (line {line} is not UTF-8: read as {page}; use {option('encoding')} to change it)"


def _also_utf8(body: bytes, encoding: str | None) -> str:
    """Return a remark if text in an explicit encoding is also valid UTF-8: then the explicit encoding is probably wrong."""
    if encoding is None or body.isascii():
        return ""
    try:
        body.decode()
    except UnicodeDecodeError:
        return ""
    return f" (read as {encoding} because of {option('encoding')}, but it is also valid UTF-8)"


def _code_page(cells: set[bytes], where: str, known: set[str]) -> str | None:
    """Return the first code page with the most known words. None: no code page can decode the text."""
    best, most = None, set[str]()
    for page in CODE_PAGES:
        try:
            words = [word for cell in cells for word in cell.decode(page).split("|")]
        except UnicodeDecodeError:
            continue
        right = {plain(word) for word in words if not word.isascii()} & known
        if best is None or len(right) > len(most):
            best, most = page, right
        elif len(right) == len(most) and right != most:
            raise DataFileInvalid(
                f"{where} may be encoded in {best} or in {page}: choose the encoding with {option('encoding')}"
            )
    return best
