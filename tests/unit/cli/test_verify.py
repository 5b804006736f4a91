"""`edgetrain verify`."""

import pytest

from edgetrain import keys
from edgetrain.contracts import ExpireUpdatesRequest
from edgetrain.documents import runs as run_documents
from edgetrain.runs.strategies import upload_strategy
from edgetrain.server.rounds.expire_updates import expire_updates
from tests.helpers.rounds.federation import RUN, Federation, put_data, put_program


@pytest.fixture
def played(federation):
    """Complete a run of two rounds in the command line's federation."""
    world = Federation()
    put_data(world.stores, clients=10)
    put_program(world.stores)
    world.start(rounds=2)
    for number in (1, 2):
        world.play(number)
    federation.runs.objects.update(world.runs.objects)
    federation.models.objects.update(world.stores.models.objects)
    return world


def test_an_unaltered_run(edgetrain_, played):
    outcome = edgetrain_("verify", RUN)
    assert (outcome.code, outcome.stdout.count("identical")) == (0, 2)
    document = run_documents.VerifiedRunDocument.model_validate(edgetrain_("verify", RUN, "--json").document)
    assert (document.verified, document.chained, document.findings) == (True, True, ())
    assert f"verified: 2 rounds, head {document.head_sha256}" in outcome.stdout


def test_a_run_whose_updates_expired(edgetrain_, federation, played):
    expire_updates(federation.runs, played.state_table, ExpireUpdatesRequest(days=1))
    why = "rounds 1 to 2 can no longer be recomputed, because the updates expired"
    outcome = edgetrain_("verify", RUN)
    assert (outcome.code, outcome.stdout.count("updates deleted")) == (1, 2)
    assert outcome.sentence == f"run {RUN!r} could not be verified completely: {why}; everything else is intact"
    document = edgetrain_("verify", RUN, "--json").document
    assert (document["verified"], document["findings"], document["rounds"][0]["deleted"]) == (
        False,
        [],
        "the updates expired",
    )
    del federation.runs.objects[keys.global_model(RUN, 2)]
    damaged = edgetrain_("verify", RUN)
    assert why in damaged.stdout
    assert "(1 finding)" in damaged.sentence


def test_an_altered_run(edgetrain_, federation, played):
    key = keys.global_model(RUN, 2)
    federation.runs.objects[key][-1] = played.model(2)[:-1] + b"\x7f"
    outcome = edgetrain_("verify", RUN)
    assert outcome.code == 1
    assert f"round 2: altered: {key}: byte {len(played.model(2)) - 1} (in bias, element 1)" in outcome.stdout
    assert "NOT RECOMPUTED" in outcome.stdout
    assert outcome.sentence.startswith(f"run {RUN!r} could not be verified (1 finding): {key}: byte")
    as_json = edgetrain_("verify", RUN, "--json")
    document = run_documents.VerifiedRunDocument.model_validate(as_json.document)
    assert (as_json.code, document.verified, [finding.key for finding in document.findings]) == (1, False, [key])


@pytest.mark.parametrize("run", ["nobody", "../etc"])
def test_a_run_that_is_not_there(edgetrain_, federation, run):
    outcome = edgetrain_("verify", run, "--json")
    assert (outcome.code, outcome.document["error"]["code"]) == (2, "RunNotFound")


def test_a_run_that_has_closed_no_round_yet(edgetrain_, federation, played):
    for key in [key for key in federation.runs.objects if "/rounds/" in key]:
        del federation.runs.objects[key]
    del federation.runs.objects[keys.global_model(RUN, 1)], federation.runs.objects[keys.global_model(RUN, 2)]
    outcome = edgetrain_("verify", RUN)
    assert (outcome.code, outcome.stdout) == (0, "")
    assert "no closed round to verify" in outcome.stderr


def test_a_custom_strategy_is_executed_only_if_the_user_has_a_copy(edgetrain_, federation, tmp_path, monkeypatch):
    mark = tmp_path / "executed"
    file = tmp_path / "own/mine.py"
    file.parent.mkdir()
    file.write_text(
        f"open({str(mark)!r}, 'w').close()\nclass Mine:\n    def client(self, work): return work.train().update"
    )
    world = Federation()
    put_data(world.stores, clients=10)
    put_program(world.stores)
    given = {"task": "toy", "rounds": 1}
    upload_strategy(world.stores.models, file, given)
    world.start(**given)
    world.play(1)
    federation.runs.objects.update(world.runs.objects)
    federation.models.objects.update(world.stores.models.objects)
    mark.unlink()
    monkeypatch.chdir(tmp_path)
    (tmp_path / "mine.py").write_text(file.read_text().replace("Mine", "Else"))
    for options in ((), ("--allow-code", "mine.py"), ("--allow-code", "missing.py")):
        refused = edgetrain_("verify", RUN, *options)
        assert (refused.code, mark.exists()) == (2, False)
        assert keys.strategy_file(given["strategy"]["code"]) in refused.sentence
    assert (edgetrain_("verify", RUN, "--allow-code", str(file)).code, mark.exists()) == (0, True)
    monkeypatch.chdir(file.parent)
    assert edgetrain_("verify", RUN).code == 0
