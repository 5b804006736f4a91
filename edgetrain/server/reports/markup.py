"""Build HTML and SVG from elements. All text is escaped unless it is `Markup`, so input cannot become markup."""

import html
from collections.abc import Iterable, Sequence
from typing import Final

from edgetrain.common.text.printable import printable
from edgetrain.server.reports.numbers import keep_numbers_whole

#: The elements that have neither content nor a closing tag.
VOID: Final = frozenset({"meta", "br", "hr", "col"})
# A child is `Markup`, None, a list or tuple of children, or any other value, which is written as escaped text.
Child = object
Attribute = str | float | bool | None


class Markup(str):
    """Text that is already markup."""

    __slots__ = ()


def escaped(text: object) -> Markup:
    """Escape text for elements and attributes. Characters that documents may not contain are replaced."""
    return text if isinstance(text, Markup) else Markup(html.escape(printable(str(text))))


def element(tag: str, *children: Child, **attributes: Attribute) -> Markup:
    """Build an element. Children that are None are left out; lists are flattened.

    `class_` becomes class and `aria_label` aria-label; an attribute that is None or False is left out,
    True has no value. SVG's attributes keep their capitals.
    """
    written = "".join(_attribute(name, value) for name, value in attributes.items())
    if tag in VOID:
        return Markup(f"<{tag}{written}>")
    return Markup(f"<{tag}{written}>{joined(children)}</{tag}>")


def joined(children: Iterable[Child], between: str = "") -> Markup:
    """Join children into one piece of markup.

    `between` is not escaped, and is put only between the outermost children.
    """
    parts = []
    for child in children:
        if isinstance(child, list | tuple):
            parts.append(joined(child))
        elif child is not None:
            parts.append(escaped(child))
    return Markup(between.join(parts))


def mark_code(sentence: str) -> list[str]:
    """Return the parts of a sentence, with those between backticks as code."""
    # `keep_numbers_whole` prevents line breaks within a number. After the split, every second part was in backticks.
    parts = keep_numbers_whole(sentence).split("`")
    return [element("code", part) if number % 2 else part for number, part in enumerate(parts)]


def _attribute(name: str, value: Attribute) -> str:
    if value is None or value is False:
        return ""
    spelled = name.rstrip("_").replace("_", "-")
    return f" {spelled}" if value is True else f' {spelled}="{escaped(value)}"'


def table(
    caption: str,
    columns: Sequence[str],
    rows: Iterable[Sequence[Child]],
    *,
    numbers: Iterable[int] = (),
    foot: Sequence[Child] = (),
) -> Markup:
    """Build a table that scrolls by itself and can be reached by keyboard.

    The first cell of each row is its heading. `numbers` are the indexes of the columns that are aligned right.
    `foot` has the first cells of a row below all others.
    """
    number_columns = set(numbers)

    def class_of(index: int) -> str | None:
        return "number" if index in number_columns else None

    def body_cell(index: int, content: Child) -> Markup:
        if index == 0:
            return element("th", content, scope="row", class_=class_of(index))
        return element("td", content, class_=class_of(index))

    head = element(
        "tr", [element("th", name, scope="col", class_=class_of(index)) for index, name in enumerate(columns)]
    )
    body = [element("tr", [body_cell(index, cell) for index, cell in enumerate(row)]) for row in rows]
    cells = [element("td", cell) for cell in (*foot, *[""] * (len(columns) - len(foot)))]
    below = element("tfoot", element("tr", cells), aria_hidden="true") if foot else None
    drawn = element("table", element("caption", caption), element("thead", head), element("tbody", body), below)
    return element("div", drawn, class_="scroller", tabindex=0, role="region", aria_label=caption)


def facts_list(pairs: Iterable[tuple[str, Child]]) -> Markup:
    """Build a list of terms with their values; a value of None is left out."""
    known = [(term, value) for term, value in pairs if value is not None]
    return element(
        "dl", [element("div", element("dt", term), element("dd", value)) for term, value in known], class_="facts"
    )


def folded(summary: str, *children: Child) -> Markup:
    """Build a section that the reader can open; it needs no script."""
    return element("details", element("summary", summary), *children)
