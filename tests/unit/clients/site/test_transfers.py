"""A site's files go in parts: over a link that breaks, and in several invocations. Parts have some bytes here."""

from urllib.parse import urlsplit

import pytest

from edgetrain import keys, limits
from edgetrain.clients.shared import layout, rules
from edgetrain.contracts import SiteStep
from edgetrain.errors import ApiUnavailable, TransferUnfinished, WorkRefused
from edgetrain.operating.erasure.updates import plan_run_erasure
from edgetrain.storage.parts import delete_parts, part_key
from tests.helpers.rounds.federation import RUN
from tests.helpers.sites.operator import Operator, PlayedSite


class Link:
    """Carries 40 bytes of each transfer in a second. `moved` counts those that have arrived."""

    def __init__(self, operator: Operator, monkeypatch: pytest.MonkeyPatch) -> None:
        self.moved = {"down": 0, "up": 0}
        self.is_down = False
        pieces = operator.pieces
        request = operator.request

        def download(url, start=0):
            rest = b"".join(pieces(url, start))
            if "/runs/" not in url:
                yield rest
                return
            operator.now += 1
            self.moved["down"] += len(rest[:40])
            yield rest[:40]
            if rest[40:]:
                raise ApiUnavailable("broken")

        def upload(method, url, headers, body):
            if urlsplit(url).hostname == "put":
                operator.now += 1
                if len(body) > 40 or self.is_down:
                    raise ApiUnavailable("broken")
                self.moved["up"] += len(body)
            return request(method, url, {name.lower(): value for name, value in headers.items()} | headers, body)

        monkeypatch.setattr(operator, "pieces", download)
        monkeypatch.setattr(operator, "request", upload)


@pytest.fixture
def link(operator: Operator, monkeypatch) -> Link:
    for name, size in {"TRANSFER_PART_BYTES": 128, "MIN_PART_BYTES": 16, "INLINE_UPDATE_BYTES": 0}.items():
        monkeypatch.setattr(limits, name, size)
    operator.begin(sites=["north"], min_clients=1)
    operator.open()
    return Link(operator, monkeypatch)


@pytest.fixture
def north(operator: Operator, link: Link) -> PlayedSite:
    operator.sites["north"].restart()
    return operator.sites["north"]


def invoke_until_done(site: PlayedSite, seconds: float, **step):
    """Return a step's reply, and how many cold invocations of these seconds it has needed."""
    for count in range(1, 50):
        site.restart()
        try:
            return site.courier.serve(SiteStep(policy=site.policy, **step), site.operator.now + seconds), count
        except TransferUnfinished:
            continue
    raise AssertionError("the transfer makes no progress")


def update_of(operator: Operator) -> bytes:
    return operator.runs.get(keys.update(RUN, 1, "north"))


def test_each_byte_is_moved_once_in_several_invocations(operator: Operator, north: PlayedSite, link: Link):
    asked, downloads = invoke_until_done(north, 2, step="ask", run_id=RUN)
    north.worker.work(north.policy, asked.attempt)
    _, uploads = invoke_until_done(north, 8, step="send", attempt=asked.attempt)
    assert min(downloads, uploads) > 1
    assert link.moved == {"down": len(operator.runs.get(keys.global_model(RUN, 0))), "up": len(update_of(operator))}
    assert [*north.store.keys(layout.PARTS), *operator.runs.keys(keys.UPLOADS_PREFIX)] == []
    operator.finish()
    assert [receipt.client for receipt in operator.sealed().accepted] == ["north"]


def test_a_failed_upload_repeats_neither_download_nor_training(operator: Operator, north: PlayedSite, link: Link):
    link.is_down = True
    with pytest.raises(ApiUnavailable):
        north.run()
    before = (link.moved["down"], north.program.calls)
    link.is_down = False
    north.restart()
    north.run()
    assert (link.moved["down"], north.program.calls, link.moved["up"]) == (*before, len(update_of(operator)))


def test_parts_of_another_update_are_dropped(operator: Operator, north: PlayedSite):
    operator.runs.put_once(part_key(keys.update_parts(RUN, 1, "north"), 0), bytes(32))
    north.run()
    assert operator.outcome("north").result.refusal is None
    assert not update_of(operator).startswith(bytes(32))


def test_damaged_parts_of_a_download_are_dropped(operator: Operator, north: PlayedSite):
    north.store.put_once(part_key(layout.parts(operator.cohort_record().base.sha256), 0), bytes(32))
    with pytest.raises(ApiUnavailable, match="does not match"):
        north.run()
    north.run()
    assert operator.outcome("north").result.refusal is None


def test_the_seal_deletes_abandoned_parts(operator: Operator, north: PlayedSite):
    operator.runs.put_once(part_key(keys.update_parts(RUN, 1, "gone"), 0), b"left")
    north.run()
    operator.seal()
    assert list(operator.runs.keys(keys.UPLOADS_PREFIX)) == []


@pytest.mark.parametrize("has_asked", [False, True])
def test_a_courier_that_gives_up_tells_the_round(operator: Operator, north: PlayedSite, has_asked: bool):
    named = {"attempt": north.courier.ask(north.policy, RUN).attempt} if has_asked else {"run_id": RUN}
    north.courier.serve(SiteStep(step="fail", policy=north.policy, **named))
    assert (operator.outcome("north").result.refusal, operator.waiting.succeeded) == ("failed", ["round 1"])
    assert "could not be received or sent" in north.records("refused")[-1].reason


@pytest.mark.parametrize("size", [15, 129, -1, "²"])
def test_parts_of_other_sizes_are_refused(operator: Operator, north: PlayedSite, monkeypatch, size):
    monkeypatch.setattr(north.courier._transfers, "_part_bytes", size)
    north.run()
    assert "X-Part-Bytes is" in north.records("not accepted")[0].reason


def test_a_file_that_a_courier_cannot_check_in_time_is_refused(north: PlayedSite):
    rules.check_sizes(north.policy, [14_000_000_000])
    with pytest.raises(WorkRefused, match=r"has 21\.0 GB: a site in an AWS account receives files of at most 20 GB"):
        rules.check_sizes(north.policy, [5, 21_000_000_000])


def test_giving_up_old_work_leaves_the_next_round_alone(operator: Operator, north: PlayedSite):
    attempt = north.courier.ask(north.policy, RUN).attempt
    north.run()
    operator.finish()
    operator.open(2)
    north.courier.serve(SiteStep(step="fail", policy=north.policy, attempt=attempt))
    assert operator.outcome("north").result is None


def test_a_download_whose_parts_other_work_has_taken_continues(operator: Operator, north: PlayedSite, monkeypatch):
    pieces = operator.pieces
    taken = []

    def take_parts(url, start=0):
        if not taken and list(north.store.keys(layout.PARTS)):
            taken.append(delete_parts(north.store, layout.PARTS))
        return pieces(url, start)

    monkeypatch.setattr(limits, "TRANSFER_PART_BYTES", 32)
    monkeypatch.setattr(operator, "pieces", take_parts)
    with pytest.raises(TransferUnfinished, match="other work"):
        north.run()
    north.run()
    assert operator.outcome("north").result.refusal is None


def test_an_erasure_finds_a_clients_abandoned_parts(operator: Operator):
    own, other = (part_key(keys.update_parts(RUN, 1, name), 0) for name in ("north", "northern"))
    for key in (own, other):
        operator.runs.put_once(key, b"left")
    planned = plan_run_erasure(operator.runs, RUN, "north", {})
    assert (planned.has_taken_part, planned.delete(operator.runs, 0)) == (True, 1)
    assert list(operator.runs.keys(keys.UPLOADS_PREFIX)) == [other]


def test_an_answer_that_ends_early_loses_no_progress(operator: Operator, north: PlayedSite, link: Link, monkeypatch):
    with pytest.raises(TransferUnfinished):
        north.courier.serve(SiteStep(policy=north.policy, step="ask", run_id=RUN), operator.now + 2)
    assert link.moved["down"]
    pieces = operator.pieces
    with monkeypatch.context() as portal:
        portal.setattr(operator, "pieces", lambda url, start=0: [b"Sign in"] if start else pieces(url))
        with pytest.raises(ApiUnavailable, match="the answer ended at byte"):
            invoke_until_done(north, 2, step="ask", run_id=RUN)
    invoke_until_done(north, 2, step="ask", run_id=RUN)
    assert link.moved["down"] == len(operator.runs.get(keys.global_model(RUN, 0)))
