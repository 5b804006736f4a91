"""Generated tables in the documentation, each between the two markers of its name."""

from pathlib import Path


def markers(name: str = "table") -> tuple[str, str]:
    """Return the lines before and after a table."""
    return f"<!-- {name}:begin -->", f"<!-- {name}:end -->"


def standing(page: Path, name: str = "table") -> str:
    """Return the table that is in the page."""
    return _parts(page, name)[1].strip("\n")


def put(page: Path, table: str, name: str = "table") -> None:
    """Replace the table that is in the page."""
    before, _, after = _parts(page, name)
    begin, end = markers(name)
    page.write_text(f"{before}{begin}\n\n{table}\n\n{end}{after}", encoding="utf-8")


def _parts(page: Path, name: str) -> tuple[str, str, str]:
    begin, end = markers(name)
    before, _, rest = page.read_text(encoding="utf-8").partition(begin)
    table, found, after = rest.partition(end)
    if not found:
        raise ValueError(f"{page} has no table {name!r}: expected the lines {begin} and {end}")
    return before, table, after
