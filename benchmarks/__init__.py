"""Reproducible measurements (benchmarks/README.md). These programs print times; tests never assert any."""

from pathlib import Path

from edgetrain.moved import accept_earlier_names


def _list_moved_scripts() -> dict[str, str]:
    """Return earlier name -> today's name.

    The scripts had no groups, and most of those in `round` began with that word.
    """
    moved = {}
    for group in ("accuracy", "privacy", "round", "scale", "speed"):
        for script in Path(__file__).with_name(group).glob("[a-z]*.py"):
            for earlier in (script.stem, f"{group}_{script.stem}"):
                moved[f"benchmarks.{earlier}"] = f"benchmarks.{group}.{script.stem}"
    return moved


accept_earlier_names(_list_moved_scripts())
