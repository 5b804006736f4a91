"""Check that a report needs no other file, and shows users' text as text."""

import re

from tests.helpers.reports.reading_html import Page

HOSTILE = (
    "</td></title><script>alert(1)</script><img src=x onerror=alert(2)>\"' onload='x' &lt;b&gt; "
    "\u202egpj.exe\x00\x1b[31m"
)


def stands_alone(page: Page, *, images: int = 0) -> None:
    """Check that the page loads nothing, and contains this number of images."""
    assert page.broken == []
    shown = [given.pop("href") or "" for tag, given in page.elements if tag == "image"]
    assert len(shown) == images
    assert all(re.fullmatch(r"data:image/png;base64,[A-Za-z0-9+/]+=*", address) for address in shown)
    assert not page.tags().keys() & {
        "script",
        "link",
        "img",
        "iframe",
        "object",
        "base",
        "form",
        "use",
        "foreignobject",
    }
    assert not [
        name
        for _, given in page.elements
        for name in given
        if name.startswith("on") or name in {"src", "style", "srcset"}
    ]
    assert all(value.startswith("#") for value in page.values("href"))
    identities = page.values("id")
    assert len(set(identities)) == len(identities)
    for value in [
        *page.values("href"),
        *(f"#{identity}" for identity in " ".join(page.values("aria-labelledby")).split()),
    ]:
        assert value[1:] in identities, value
    assert all(identity in identities for identity in re.findall(r"url\(#([\w-]+)\)", " ".join(page.values("fill"))))
