"""A Rich console for plain text. It has its own module because Rich is slow to import."""

from typing import Any

from rich.console import Console
from rich.text import Text

from edgetrain.common.text.addresses import with_addresses
from edgetrain.common.text.printable import printable


class PlainConsole(Console):
    """A console that prints text, also in tables, without markup and terminal control characters."""

    def __init__(self, **settings: Any) -> None:
        """Accept the settings of Rich's console."""
        super().__init__(highlight=False, markup=False, emoji=False, **settings)

    def render_str(self, text: str, **how: Any) -> Text:
        """Convert a string to Rich's text, without control characters, and with addresses in place of their copies."""
        return super().render_str(printable(with_addresses(text)), **how)
