"""Pin and unpin peers in a policy's file. All its other lines and comments stay as they are, and a running server follows."""

import fcntl
import os
import re
import tomllib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.clients.site.policy_file import policy_of, read_policy
from edgetrain.common.text.decoding import decode
from edgetrain.common.whole_files import replace_file
from edgetrain.contracts import SitePolicy
from edgetrain.errors import SiteInvalid

HEADING: Final = (
    "# This site works only together with exactly these peers, and masks against them (`edgetrain site peers`)."
)


def set_peer(file: Path, name: str, key: str | None) -> None:
    """Pin a peer's key, in place of its earlier one; or without a key, unpin it.

    Raises:
        SiteInvalid: the name or the key cannot be used, or the file has its peers in another form. Nothing was changed.
    """
    if not keys.is_id(name):
        raise SiteInvalid(f"the peer is {name!r}: expected a site's name, 1 to 64 of A-Z a-z 0-9 - _")
    with _lock_policies(file.resolve().parent):
        peers = dict(read_policy(file).peers)
        if key is None and name not in peers:
            raise SiteInvalid(f"{name} is not a peer: the policy has {', '.join(peers) or 'none'}")
        peers = {one: known for one, known in peers.items() if one != name} | ({} if key is None else {name: key})
        found = decode(file.read_bytes(), str(file))
        text = found.replace("\r\n", "\n").replace("\r", "\n")
        wanted = {**tomllib.loads(text), "peers": peers}
        policy_of(wanted, f"{file} is unchanged")
        lines = _with_peer(text.split("\n"), name, key)
        edited = ("\r\n" if "\r\n" in found else "\n").join(line for line in lines if peers or line != HEADING)
        if _parse_settings(edited) != wanted:
            raise SiteInvalid(
                f'{file} does not have one line for each peer: change it by hand, or write them as peers.{name} = "KEY"'
            )
        mode = file.stat().st_mode
        replace_file(file.resolve(), edited.encode())
        file.chmod(mode)


def follow_peers(policy: SitePolicy, file: Path, say: Callable[[str], None]) -> Callable[[], SitePolicy]:
    """Return a function that returns the policy with the peers that its file has now. While the file is invalid, they stay."""
    fault = ""

    def current() -> SitePolicy:
        nonlocal policy, fault
        try:
            peers = read_policy(file).peers
        except SiteInvalid as error:
            if str(error) != fault:
                say(f"The site keeps its peers, because {error}")
            fault = str(error)
            return policy
        if peers != policy.peers:
            say(f"Peers are now: {', '.join(peers) or 'none'}.")
        policy, fault = policy.model_copy(update={"peers": peers}), ""
        return policy

    return current


def _with_peer(lines: list[str], name: str, key: str | None) -> list[str]:
    """Return the lines with one peer changed: in the table `[peers]` if there is one, otherwise above the first table."""
    tables = [at for at, line in enumerate(lines) if line.lstrip().startswith("[")]
    own = next((at for at in tables if re.match(r"\s*\[\s*peers\s*\]", lines[at])), None)
    first, prefix = (0, "peers.") if own is None else (own + 1, "")
    last = next((at for at in tables if at >= first), len(lines))
    setting = re.compile(rf"""\s*{re.escape(prefix)}["']?(?P<name>[\w-]+)["']?\s*=\s*(?P<key>"[^"]*"|'[^']*')""")
    pinned = {found["name"]: (at, found) for at in range(first, last) if (found := setting.match(lines[at]))}
    if name in pinned:
        at, found = pinned[name]
        changed = [] if key is None else [f'{lines[at][: found.start("key")]}"{key}"{lines[at][found.end("key") :]}']
        return [*lines[:at], *changed, *lines[at + 1 :]]
    added = [] if key is None else [f'{prefix}{name} = "{key}"']
    if pinned or own is not None:
        at = max((at + 1 for at, _ in pinned.values()), default=first)
        return [*lines[:at], *added, *lines[at:]]
    while last > 0 and lines[last - 1].lstrip().startswith("#"):  # comments about the first table stay with it
        last -= 1
    while last > 0 and not lines[last - 1].strip():
        last -= 1
    return [*lines[:last], HEADING, *added, *lines[last:]]


def _parse_settings(text: str) -> dict[str, object] | None:
    try:
        return {"peers": {}, **tomllib.loads(text)}
    except tomllib.TOMLDecodeError:
        return None


@contextmanager
def _lock_policies(folder: Path) -> Iterator[None]:
    """Wait for other commands that change a policy in this folder."""
    handle = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(handle, fcntl.LOCK_EX)
        yield
    finally:
        os.close(handle)
