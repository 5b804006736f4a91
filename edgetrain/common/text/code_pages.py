"""Detect the code page of text that is not Unicode by the words that it must contain.

Spreadsheets often save CSV in the system's code page, and nothing in the file says which one. Most code pages can
decode any bytes, so the right one is taken to be that in which the names of a task's classes and columns appear.

The readers of tables and of annotations call `decode_known` for bytes in memory, or `find_encoding` for a file. In all
functions, `where` names the file in messages, `encoding` is the one that the user has named, if any, and `known` are
the words to look for. Words are compared in their `plain` form, which ignores letter case, extra spaces and the
Unicode form of accents. `option` spells an option's name as this user would type it.
"""

import io
import re
import unicodedata
from collections.abc import Collection
from typing import BinaryIO, Final, NamedTuple

from edgetrain.common.text.decoding import LOOKED_AT, READ_BYTES, choose_encoding, find_wrong_byte
from edgetrain.common.text.names import plain
from edgetrain.common.text.option_words import option
from edgetrain.errors import DataFileInvalid

#: Code pages of Windows, old Macs and DOS, the most frequent first.
CODE_PAGES: Final = (
    *("windows-1252", "windows-1250", "windows-1251", "windows-1253", "windows-1254", "windows-1257"),
    *("windows-1255", "windows-1256", "windows-1258", "gb18030", "cp932", "cp949", "big5"),
    *("mac-roman", "cp850", "cp852", "cp866", "koi8-r"),
)
#: Matches a whole cell that has a byte beyond ASCII. Commas, semicolons, quotes and control characters separate cells.
#: A bar (`|`) is not a separator here, because some code pages use its byte as the second one of a letter.
CELLS: Final = re.compile(rb"(?<![^,;\"\x00-\x1f])[^,;\"\x00-\x1f\x80-\xff]*+[\x80-\xff][^,;\"\x00-\x1f]*")
#: The search for such cells stops at about this many different ones, which bounds its memory.
MAX_CELLS: Final = 1_000_000


class TextEncoding(NamedTuple):
    """How a text is decoded.

    Attributes:
        name: the codec.
        mark: the length of the byte order mark, which is skipped.
        doubt: a remark for the end of error messages, if the encoding may be wrong.
    """

    name: str
    mark: int
    doubt: str = ""


def decode_known(body: bytes, where: str, encoding: str | None, known: Collection[str]) -> tuple[str, str]:
    """Decode a table's text. Return it with the `doubt` of `TextEncoding`, which may be empty.

    Text that is not Unicode is decoded with the code page that gives the most `known` words, which are the names of
    classes and columns. If it has none of them, any code page will do for its numbers.

    Raises:
        DataFileInvalid: two code pages give different known words, or the bytes are not text in `encoding`.
    """
    found = find_encoding(io.BytesIO(body), where, encoding, known)
    return body[found.mark :].decode(found.name, "replace"), found.doubt


def find_encoding(file: BinaryIO, where: str, encoding: str | None, known: Collection[str]) -> TextEncoding:
    """Return how `decode_known` would decode a file of any size, and raise its errors."""
    # The first choice is the encoding of a byte order mark, or else the user's, or else UTF-8 or UTF-16. It is taken if
    # it decodes the whole file. Otherwise `wrong` describes the first byte that fails, with its line.
    name, mark = choose_encoding(file.read(LOOKED_AT), where, encoding)
    if (wrong := find_wrong_byte(file, name, mark)) is None:
        if encoding is None or not _is_also_utf8(file):
            return TextEncoding(name, mark)
        doubt = f" (read as {encoding} because of {option('encoding')}, but it is also valid UTF-8)"
        return TextEncoding(name, mark, doubt)
    # Code pages are tried only if the user has named no encoding.
    page = None
    if encoding is None:
        page = _code_page(_collect_cells(file), where, {plain(word) for word in known})
    if page is None:
        raise wrong.make_error(where, name)
    doubt = f" (line {wrong.line} is not UTF-8: read as {page}; use {option('encoding')} to change it)"
    return TextEncoding(page, 0, doubt)


def _is_also_utf8(file: BinaryIO) -> bool:
    """Return whether text beyond ASCII is valid UTF-8. Another explicit encoding is then probably wrong."""
    return find_wrong_byte(file, "ascii", 0) is not None and find_wrong_byte(file, "utf-8", 0) is None


def _collect_cells(file: BinaryIO) -> set[bytes]:
    """Return a file's different cells that are not ASCII, until there are `MAX_CELLS`."""
    file.seek(0)
    cells = set[bytes]()
    # `readline` extends each part to the end of a line, so that no cell is cut in two.
    while len(cells) < MAX_CELLS and (part := file.read(READ_BYTES) + file.readline()):
        if not part.isascii():
            cells.update(CELLS.findall(part))
    return cells


def _code_page(cells: set[bytes], where: str, known: set[str]) -> str | None:
    """Return the first code page in which the cells spell the most known words; None if none can decode them.

    Raises:
        DataFileInvalid: a code page gives as many known words as the best one before it, but other ones.
    """
    best = None
    best_words = set[str]()
    lines = b"\n".join(cells)
    for page in CODE_PAGES:
        try:
            # After decoding, a bar can no longer be a part of a letter, so it now separates cells.
            words = lines.decode(page).replace("|", "\n")
        except UnicodeDecodeError:
            continue
        matched = _find_known_words(words, known)
        if best is None or len(matched) > len(best_words):
            best = page
            best_words = matched
        elif len(matched) == len(best_words) and matched != best_words:
            raise DataFileInvalid(
                f"{where} may be encoded in {best} or in {page}: choose the encoding with {option('encoding')}"
            )
    return best


def _find_known_words(words: str, known: set[str]) -> set[str]:
    """Return those of the `known` words that a line of `words` spells with a character beyond ASCII.

    Words in ASCII are the same in every code page, and so show nothing. Applying `plain` to all lines would take
    seconds for each code page if a file is rubbish, so it gets only the lines made of the known words' letters.
    """
    letters = _list_letters("".join(known))
    # `fitting` has those characters of the text that can occur in a known word.
    fitting = "".join(character for character in set(words) - {"\n"} if _list_letters(character) <= letters)
    if fitting.isascii():
        return set()
    candidates = re.findall(f"^[{re.escape(fitting)}]++$", words, re.MULTILINE)
    return {plain(word) for word in candidates if not word.isascii()} & known


def _list_letters(text: str) -> set[str]:
    """Return the letters and the accents of a text's `plain` form."""
    return set(unicodedata.normalize("NFD", plain(text))) - {" "}
