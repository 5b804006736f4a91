"""`edgetrain site key`, `peer` and `peers`, as the owner of a server uses them."""

import base64
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
from typer.testing import CliRunner

from edgetrain import open_site
from edgetrain.cli.app import app
from edgetrain.clients.site.policy_file import read_policy
from edgetrain.common.x25519 import PRIME, public_text
from edgetrain.errors import SiteInvalid
from edgetrain.federated.masking.peers import derive_pairwise_mask, derive_pairwise_seeds
from edgetrain.owners.site import serving
from tests.helpers.sites.servers import here, server  # noqa: F401

FILE = Path("owner/site.toml")
PRIVATE = [X25519PrivateKey.from_private_bytes(bytes([number]) * 32) for number in range(1, 9)]
SOUTH, WEST, *OTHERS = map(public_text, PRIVATE)
#: A point of order 8.
LOW = base64.b64encode(bytes.fromhex("e0eb7a7c3b41b8ae1656e3faf19fc46ada098deb9c32b1fd866205165f49b800")).decode()


def run(*words: str) -> str:
    result = CliRunner().invoke(app, ["site", *words, "--policy", str(FILE)], catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result.stdout


def spelled(number: int) -> str:
    return base64.b64encode(number.to_bytes(32, "little")).decode()


def test_the_key_stays_until_it_is_renewed():
    site = server()
    key = run("key")
    assert key == f"{site.key()}\n"
    renewed = run("key", "--renew")
    assert key != renewed == run("key")


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_pinning_and_unpinning_leave_the_owners_lines_as_they_are(newline):
    unpinned = server().policy.sha256
    FILE.write_text(f"# Signed by our officer.\n{FILE.read_text()}# The end", newline=newline)
    FILE.chmod(0o600)
    before = FILE.read_bytes()
    assert run("peer", "south", OTHERS[0]) == "Pinned south. Peers of north: south.\n"
    run("peer", "west", f" {WEST}\n")
    FILE.write_bytes(FILE.read_bytes().replace(f'{OTHERS[0]}"'.encode(), f'{OTHERS[0]}"  # by telephone'.encode()))
    assert run("peer", "south", SOUTH).startswith("Replaced the key of south.")
    assert f'peers.south = "{SOUTH}"  # by telephone{newline}'.encode() in FILE.read_bytes()
    assert run("peers") == f"south {SOUTH}\nwest {WEST}\n"
    assert read_policy(FILE).sha256 != unpinned
    run("peer", "south", "--remove")
    run("peer", "west", "--remove")
    assert (FILE.read_bytes(), FILE.stat().st_mode & 0o777) == (before, 0o600)


@pytest.mark.parametrize(
    "form",
    [
        "POLICY\n[peers]  # ours\n'south' = 'KEY'",
        'peers = { south = "KEY" }  # ours\nPOLICY',
        '"peers" . south = """KEY"""  # ours\nPOLICY',
    ],
)
def test_peers_that_the_owner_has_written_are_changed_in_place(form):
    site = server()
    plain = FILE.read_text()
    FILE.write_text(form.replace("KEY", OTHERS[0]).replace("POLICY", plain))
    site.peer("west", WEST)
    site.peer("south", SOUTH)
    assert site.policy.peers == read_policy(FILE).peers == {"south": SOUTH, "west": WEST}
    site.unpin("west")
    assert read_policy(FILE).peers == {"south": SOUTH}
    assert plain in FILE.read_text()
    assert "  # ours\n" in FILE.read_text()


def test_an_edit_that_would_change_another_setting_is_not_written(monkeypatch):
    site = server()
    before = FILE.read_text()
    monkeypatch.setattr("tomlkit.dumps", lambda document: document.as_string().replace("min_sites = 2", ""))
    with pytest.raises(SiteInvalid, match="change it by hand"):
        site.peer("west", WEST)
    assert FILE.read_text() == before


@pytest.mark.parametrize(
    ("name", "key", "sentence"),
    [
        ("west", "rubbish", "peers.west is 'rubbish': expected the 44 characters"),
        ("west", "", "expected the 44 characters"),
        ("west", f'{WEST}"\nmax_epsilon = "', "expected the 44 characters"),
        ("west", "A" * 42 + "B=", "expected the 44 characters"),
        ("west", spelled(0), "peers.west is a point of low order"),
        ("west", spelled(1), "low order"),
        ("west", spelled(PRIME - 1), "low order"),
        ("west", LOW, "low order"),
        ("west", spelled(2**255 + int.from_bytes(base64.b64decode(SOUTH), "little")), "is not a key of X25519"),
        ("west", SOUTH, "peers.west has the same key as peers.south"),
        ("west", None, "this site's own key"),
        ("north", WEST, "peers.north is this site itself"),
        ("we.st", WEST, "the peer is 'we.st': expected a site's name"),
    ],
)
def test_a_key_that_cannot_be_a_partners_is_refused_by_name(name, key, sentence):
    site = server()
    site.peer("south", SOUTH)
    before = FILE.read_text()
    with pytest.raises(SiteInvalid, match=sentence):
        site.peer(name, site.key() if key is None else key)
    assert FILE.read_text() == before


def test_a_weak_key_is_refused_in_a_file_too():
    site = server()
    with pytest.raises(SiteInvalid, match="south is not a peer: the policy has none"):
        site.unpin("south")
    FILE.write_text(f'peers.south = "{LOW}"\n{FILE.read_text()}')
    with pytest.raises(SiteInvalid, match="low order"):
        open_site(FILE)


def test_commands_at_the_same_time_lose_no_peer():
    server()
    wanted = {f"site{number}": key for number, key in enumerate(OTHERS)}
    with ThreadPoolExecutor(len(wanted)) as pool:
        list(pool.map(lambda name: open_site(FILE, progress=False).peer(name, wanted[name]), wanted))
    assert read_policy(FILE).peers == wanted


def test_a_server_follows_the_peers_in_its_file_but_no_invalid_one(monkeypatch):
    site = server()
    used = []
    pinned = f'peers.south = "{SOUTH}"\n{FILE.read_text()}'

    def keep_working(work, *_):
        for text in (FILE.read_text(), pinned, "half a line"):
            FILE.write_text(text)
            work()

    site.key(renew=True)  # which begins the log
    monkeypatch.setattr(serving.membership, "identity_of", lambda *_: None)
    monkeypatch.setattr(serving, "keep_working", keep_working)
    monkeypatch.setattr(serving, "work_once", lambda *given: used.append(given[-1].peers))
    site.serve()
    assert used == [{}, {"south": SOUTH}, {"south": SOUTH}]


def test_the_check_says_what_peers_hide_and_what_two_of_them_mean():
    site = server()
    site.peer("south", SOUTH)
    (two,) = site.check().tasks
    assert "masked against south" in two.leaves[0]
    assert any("south can compute this site's update" in note for note in two.notes)
    site.peer("west", WEST)
    (three,) = site.check().tasks
    assert "masked against south and west" in three.leaves[0]
    assert not any("can compute this site's update" in note or "keeper" in note for note in three.notes)


def test_the_seeds_are_those_that_the_protocol_describes():
    """Sites of different versions have to derive the same masks."""
    south = derive_pairwise_seeds(PRIVATE[0], "south", {"west": WEST}, "0" * 64)
    west = derive_pairwise_seeds(PRIVATE[1], "west", {"south": SOUTH}, "0" * 64)
    seed = "3c1525c39859a0282dbb632b73da624e424ad6dd948285e11a97dbf9a730a086"
    assert (south.added, south.subtracted) == (west.subtracted, west.added) == ((seed,), ())
    assert [derive_pairwise_mask(south, part).added[0].hex()[:16] for part in ("update", "tally")] == [
        "7ee3a89883f82151",
        "75fb014ce29808a6",
    ]
