"""Ask git which files a change has touched."""

import secrets
import subprocess
from dataclasses import dataclass
from pathlib import Path

#: A branch without commits of its own, such as a fresh clone,
#: is judged by the commits of these hours before its newest one.
RECENT_HOURS = 4
SEED_DIGITS = 8


@dataclass(frozen=True)
class Change:
    """The files that differ from the commit `base`,
    and those among them in which a test function was added or removed.
    """

    base: str
    files: frozenset[str]
    with_new_tests: frozenset[str] = frozenset()
    #: How the base was found, if nobody has named it.
    origin: str = ""


def find_change(root: Path, since: str | None = None) -> Change | None:
    """Return what differs from `since`, committed or not; by default from the remote's main branch.

    None if git cannot tell.

    Raises:
        ValueError: `since` is not a commit.
    """
    origin = ""
    if since is None:
        base, origin = _find_default_base(root)
    elif (base := _git(root, "merge-base", "--end-of-options", since, "HEAD")) is None:
        raise ValueError(f"SINCE is {since!r}: expected a commit or a branch that shares history with this one")
    if not base:
        return None
    difference = ("diff", "--name-only", "--relative", "-z", base)
    tracked = _git(root, *difference, "--no-renames")
    # The tests of a file that has only moved are not new. `-l0` looks for moves among any number of files.
    with_new_tests = _git(root, *difference, "--find-renames", "-l0", "-G", "^ *(async )?def test_", "--", "*.py")
    untracked = _git(root, "ls-files", "--others", "--exclude-standard", "-z")
    if tracked is None or with_new_tests is None or untracked is None:
        return None
    return Change(base, _split_names(tracked + untracked), _split_names(with_new_tests + untracked), origin)


def find_seed(root: Path) -> str:
    """Return the beginning of the newest commit's hash, or a random text without git."""
    return (_git(root, "rev-parse", "HEAD") or secrets.token_hex())[:SEED_DIGITS]


def _split_names(output: str) -> frozenset[str]:
    return frozenset(output.split("\0")) - {""}


def _find_default_base(root: Path) -> tuple[str | None, str]:
    """Return the commit to compare with, and words for it."""
    newest = _git(root, "log", "-1", "--format=%H %ct")
    if not newest:
        return None, ""
    head, seconds = newest.split()
    shared = _git(root, "merge-base", "origin/HEAD", "HEAD") or _git(root, "merge-base", "@{upstream}", "HEAD")
    if shared and (shared != head or _git(root, "status", "--porcelain")):
        return shared, "the main branch"
    earlier = _git(root, "rev-list", "-1", "--first-parent", f"--min-age={int(seconds) - 3600 * RECENT_HOURS}", "HEAD")
    return earlier, f"{RECENT_HOURS} hours back, since this checkout has no change of its own"


def _git(root: Path, *words: str) -> str | None:
    """Return git's output, or None if git fails or is missing."""
    try:
        done = subprocess.run(["git", *words], cwd=root, capture_output=True, text=True, check=False)
    except FileNotFoundError:
        return None
    return done.stdout.strip() if done.returncode == 0 else None
