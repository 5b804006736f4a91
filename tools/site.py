"""A hook for MkDocs (`make docs`): the site has the repository's layout, so that links out of docs/ work in both."""

import posixpath
import re
from pathlib import Path
from typing import Final

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files

ROOT: Final = Path(__file__).parents[1]
LINK: Final = re.compile(r'(?:\]\(|src=")([^)#"\s:]+)[)#"]')
#: Linked files that a browser shows as they are. Other files become pages with one block of code.
SHOWN: Final = frozenset({".png", ".jpg", ".svg", ".json"})


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Return the theme's files, the README, and every file that its links lead to."""
    site = Files(file for file in files if file.src_dir != config.docs_dir)
    waiting = {"README.md"}
    while waiting:
        name = waiting.pop()
        if site.get_file_from_path(_page_of(name)) is not None:
            continue
        if name.endswith(".md"):
            text, linked = _with_links(name)
            waiting |= linked
            site.append(File.generated(config, name, content=text))
        elif _page_of(name) == name:
            site.append(File.generated(config, name, abs_src_path=str(ROOT / name)))
        else:
            site.append(File.generated(config, _page_of(name), content=_listing(ROOT / name)))
    return site


def _page_of(name: str) -> str:
    return name if Path(name).suffix in {".md", *SHOWN} else f"{name}.md"


def _with_links(name: str) -> tuple[str, set[str]]:
    """Return a page with links to the site's pages, and the files that they stand for. MkDocs reports missing ones."""
    linked = set()

    def replaced(link: re.Match[str]) -> str:
        target = posixpath.normpath(posixpath.join(posixpath.dirname(name), link[1]))
        if not (ROOT / target).exists():
            return link[0]
        linked.add(target)
        return link[0].replace(link[1], _page_of(link[1].rstrip("/")))

    return LINK.sub(replaced, (ROOT / name).read_text(encoding="utf-8")), linked


def _listing(path: Path) -> str:
    if path.is_dir():
        body = "\n".join(sorted(inner.name for inner in path.iterdir() if not inner.name.startswith(("_", "."))))
    else:
        body = path.read_text(encoding="utf-8")
    head = f"---\nsearch:\n  exclude: true\n---\n# {path.relative_to(ROOT)}"
    return f"{head}\n\n````{path.suffix.removeprefix('.')}\n{body}\n````\n"
