"""Change the peers, shares and tasks in a site's policy file, and let a running site follow these changes.

The *policy* is the TOML file in which a site's owner says what the site may do. *Peers* are the partner sites whose
public keys the owner has pinned there, and against which the site masks its updates. *Shares* are the kinds of results
that may leave the site in addition to updates, such as `metrics`.

`sdk/sites/owner.py` calls `set_peer` and `add_shares`. An edit keeps all other lines and comments of the file, and
holds a lock on its folder so that two edits cannot overwrite each other. `serving.py` calls `follow_policy` for a site
that runs on its owner's server.
"""

import tomllib
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final

from edgetrain.clients.site.policy_file import policy_of, read_policy
from edgetrain.common.locks import locked
from edgetrain.common.text.decoding import decode_unicode
from edgetrain.common.whole_files import save_file
from edgetrain.contracts import SitePolicy
from edgetrain.errors import SiteInvalid
from edgetrain.ids import is_id

#: The comment that is written above the first peer, and removed with the last.
HEADING: Final = (
    "# This site works only together with exactly these peers, and masks against them (`edgetrain site peers`)."
)


def set_peer(file: Path, name: str, key: str | None) -> None:
    """Pin a peer's public key, which replaces its earlier one. If `key` is None, remove the peer.

    Raises:
        SiteInvalid: the name or the key cannot be used, or the edit would change another setting. Nothing was changed.
    """
    if not is_id(name):
        raise SiteInvalid(f"the peer is {name!r}: expected a site's name, 1 to 64 of A-Z a-z 0-9 - _")
    with locked(file.resolve().parent):
        peers = dict(read_policy(file).peers)
        if key is None and name not in peers:
            raise SiteInvalid(f"{name} is not a peer: the policy has {', '.join(peers) or 'none'}")
        peers.pop(name, None)
        if key is not None:
            peers[name] = key

        def edit(text: str) -> str:
            edited = _edit_peer(text, name, key)
            return edited if peers else edited.replace(f"{HEADING}\n", "")

        by_hand = 'with a line peers.NAME = "KEY" for each peer'
        _rewrite_policy(file, lambda settings: settings.update(peers=peers), edit, by_hand)


def add_shares(file: Path, task: str, added: Sequence[str]) -> None:
    """Add to what a task shares.

    Raises:
        SiteInvalid: the policy would be invalid, or the edit would change another setting. Nothing was changed.
    """
    import tomlkit  # here, so that a site or a device starts without it

    # This works on plain settings, and also on tomlkit's document, which keeps the comments.
    def change(settings: Any) -> None:
        shares = settings["tasks"][task].setdefault("shares", [])
        shares.extend([share for share in added if share not in shares])

    def edit(text: str) -> str:
        document = tomlkit.parse(text)
        change(document)
        return tomlkit.dumps(document)

    with locked(file.resolve().parent):
        _rewrite_policy(file, change, edit, f"with {', '.join(added)} in tasks.{task}.shares")


def add_tasks(file: Path, text: str) -> None:
    """Append the text of further tasks.

    Raises:
        SiteInvalid: the policy would be invalid, or the text would change another setting. Nothing was changed.
    """
    added = tomllib.loads(text)["tasks"]
    with locked(file.resolve().parent):
        _rewrite_policy(
            file,
            lambda settings: settings["tasks"].update(added),
            lambda earlier: earlier.removesuffix("\n") + "\n" + text,
            f"with a section [tasks.NAME] for {', '.join(added)}",
        )


def _rewrite_policy(
    file: Path, change: Callable[[dict[str, Any]], None], edit: Callable[[str], str], by_hand: str
) -> None:
    """Edit a policy's text, and save it only if the edit has exactly the intended effect on its settings.

    Args:
        file: The policy. If it has Windows line ends, it keeps them.
        change: Makes the intended change in the parsed settings, in place.
        edit: Returns the text with the same change.
        by_hand: Ends the error's advice on how to make the change by hand.

    Raises:
        SiteInvalid: the changed policy is invalid, or the two results differ. The file stays as it is.
    """
    original = decode_unicode(file.read_bytes(), str(file))
    text = original.replace("\r\n", "\n").replace("\r", "\n")
    # A missing `peers` counts as an empty one on both sides of the comparison, so that the last peer can be removed.
    wanted = {"peers": {}, **tomllib.loads(text)}
    change(wanted)
    # This only validates: it raises `SiteInvalid` if the changed settings are not a valid policy.
    policy_of(wanted, f"{file} is unchanged")
    edited = edit(text)
    if _parse_settings(edited) != wanted:
        raise SiteInvalid(f"{file} cannot be edited safely: change it by hand, {by_hand}")
    if "\r\n" in original:
        edited = edited.replace("\n", "\r\n")
    save_file(file, edited)


def follow_policy(
    policy: SitePolicy,
    file: Path,
    say: Callable[[str], None],
    has_joined_with: Callable[[SitePolicy], bool] = lambda _: False,
) -> Callable[[], SitePolicy]:
    """Return a function that rereads `file` at each call, and returns `policy` with the file's peers and shares.

    All other settings, such as further tasks, apply only once the owner `has_joined_with` them, so that the file can be
    read and edited first. While the file is invalid, the peers and shares stay too. New shares apply only if no other
    setting has changed, because the owner may have agreed to them only together with that setting.

    `say` receives a line for each new error, and one when the peers change. When new shares apply, it receives a line
    for every task. A change that is not applied gets no line.
    """
    fault = ""  # the last error that was reported, so that it is not repeated at each call

    def current() -> SitePolicy:
        nonlocal policy, fault
        try:
            written = read_policy(file)
        except SiteInvalid as error:
            if str(error) != fault:
                say(f"The site keeps its peers, because {error}")
            fault = str(error)
            return policy
        if written.peers != policy.peers:
            say(f"Peers are now: {', '.join(written.peers) or 'none'}.")
        policy = policy.model_copy(update={"peers": written.peers})
        fault = ""
        if written.tasks != policy.tasks and _omit_shares(written) == _omit_shares(policy):
            for task, rules in written.tasks.items():
                say(f"Task {task} now shares: {', '.join(rules.shares) or 'only updates'}.")
            policy = written
        if written != policy and has_joined_with(written):
            say(f"The changed policy is in force, with the tasks {', '.join(written.tasks)}.")
            policy = written
        return policy

    return current


def _omit_shares(policy: SitePolicy) -> dict[str, Any]:
    """Return all settings except the tasks' shares, for a comparison."""
    return policy.model_dump(exclude={"tasks": {"__all__": {"shares"}}})


def _edit_peer(text: str, name: str, key: str | None) -> str:
    """Return a policy's text with one peer set or removed. The first peer follows the last setting above the tables."""
    import tomlkit  # here, so that a site or a device starts without it
    from tomlkit.items import Table

    document = tomlkit.parse(text)
    peers: Any = document.get("peers")
    if key is None:
        del peers[name]
    elif peers is not None:
        peers[name] = key
    else:
        first_peer = tomlkit.parse(f"{HEADING}\n").add(tomlkit.key(["peers", name]), key)
        # In TOML, a line below a table's header would belong to that table. `document.body` has pairs of key and value,
        # in which comments and blank lines have no key.
        settings = [at for at, (setting, value) in enumerate(document.body) if setting and not isinstance(value, Table)]
        end = settings[-1] + 1
        document.body[end:end] = first_peer.body
    return tomlkit.dumps(document)


def _parse_settings(text: str) -> dict[str, object] | None:
    """Return the settings in a policy's text, with empty `peers` if it has none. Return None if it is not TOML."""
    try:
        return {"peers": {}, **tomllib.loads(text)}
    except tomllib.TOMLDecodeError:
        return None
