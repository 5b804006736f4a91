"""The progress of a run in a terminal and in a pipe."""

import io
from dataclasses import replace

import pytest
from rich.console import Console

from edgetrain.cli.display import following, run_result
from edgetrain.cli.display.rounds import cells_of, columns_of, line_of
from edgetrain.common.progress_bars import make_bar
from edgetrain.contracts import RunInput
from edgetrain.runs.following import RunProgress, RunWatcher
from edgetrain.runs.records import read_run
from edgetrain.server.state.starting import StartedRun
from tests.helpers.fakes.federation import PlayedRun, memory_federation


@pytest.fixture
def run():
    federation = memory_federation()
    return PlayedRun.begin(federation, federation.executions.start("run", "{}"), {"task": "digits", "rounds": 3})


def look_at(run):
    return RunWatcher(run.federation, StartedRun(run.run_id, run.arn), clock=lambda: 1004.2).look()


def terminal(height=25):
    return Console(file=io.StringIO(), force_terminal=True, color_system=None, width=90, height=height)


def text_of(renderable):
    console = Console(file=io.StringIO(), width=90)
    console.print(renderable)
    return console.file.getvalue()


def test_the_table_has_finished_rounds_and_the_one_that_is_played(run):
    run.evaluated(1, 0.75, refused=1)
    run.cohort(2)
    run.receipt(2, "client-000")
    run.refuse(2, "client-001")
    look = look_at(run)
    rows = text_of(following.rounds_table(look)).splitlines()
    assert rows[1].split() == ["round", "trained", "refused", "examples", "loss", "accuracy", "seconds"]
    assert rows[3].split() == ["1", "2/3", "1", "20", "0.2500", "75.0", "%", "1.5"]
    assert rows[4].split() == ["2", "1/3", "1", "10", "4"]


def test_why_clients_were_refused_is_shown_once_for_each_cause(run, capsys):
    run.evaluated(1, 0.75, clients=6, refused=5)
    look = look_at(run)
    sentence = "5 clients refused, UpdateNotFinite: w holds NaN (client-001, client-002, client-003 and 2 more)"
    bar = make_bar("rounds", terminal())
    assert text_of(following.render_progress(look, bar)).replace("\n", " ").count(sentence[:60]) == 1
    following.show_lines(iter([look, look]), Console(file=io.StringIO()))
    assert capsys.readouterr().err == f"round 1: {sentence}\n"


def test_a_terminal_sees_every_look(run):
    looks = [look_at(run)]
    run.cohort(1)
    looks.append(look_at(run))
    run.evaluated(1, 0.9)
    run.publish(0.9)
    looks.append(look_at(run))
    where = terminal()
    assert following.show_live(iter(looks), where) is looks[-1]
    shown = where.file.getvalue()
    assert "0/3" in shown
    assert "90.0 %" in shown
    assert "1/3" in shown


def test_a_low_terminal_shows_the_newest_rounds_and_all_of_them_at_the_end(run):
    for number in range(1, 4):
        run.evaluated(number, number / 10)
    going = look_at(run)
    bar = make_bar("rounds", terminal())
    assert "10.0 %" not in text_of(following.render_progress(going, bar, lines=2))
    assert "30.0 %" in text_of(following.render_progress(going, bar, lines=2))
    assert "30.0 %" in text_of(following.render_progress(going, bar, lines=-5))
    run.publish(0.3)
    where = terminal(height=5)
    following.show_live(iter([look_at(run)]), where)
    assert "10.0 %" in where.file.getvalue()


def test_a_pipe_gets_each_round_once(run):
    run.evaluated(1, 0.5)
    first = look_at(run)
    run.evaluated(2, 0.6)
    second = look_at(run)
    where = Console(file=io.StringIO(), width=160)
    following.show_lines(iter([first, first, second]), where)
    assert [line.split(":")[0] for line in where.file.getvalue().splitlines()] == ["round 1/3", "round 2/3"]


def test_a_round_without_accuracy_or_loss_leaves_them_out(run):
    run.evaluated(1, 0.5)
    (closed,) = look_at(run).done
    bare = closed.model_copy(update={"metrics": {}, "loss": None})
    assert line_of(bare, None) == "round 1: 3 trained, 0 refused, 30 examples, 1.5 s"
    mixed = columns_of([bare, closed])
    alone = columns_of([bare])
    assert (mixed[4:], cells_of(bare, mixed)[4:]) == (("loss", "accuracy", "seconds"), ("", "", "1.5"))
    assert (alone[4:], cells_of(bare, alone)[4:]) == (("loss", "seconds"), ("", "1.5"))


def test_an_error_has_its_own_heading_and_unit(run):
    run.evaluated(1, 0.5)
    (closed,) = look_at(run).done
    rent = closed.model_copy(update={"metrics": {"loss": 9.0, "mae": 78.97, "r2": 0.9}})
    columns = columns_of([rent])
    assert (columns[5], cells_of(rent, columns)[5]) == ("mae", "79.0")
    assert "mae 79.0, 1.5 s" in line_of(rent, None)


def test_closing_words_name_a_target_that_was_reached(run):
    run.evaluated(1, 0.9)
    run.publish(0.9)
    words = run_result.closing_words(read_run(run.federation, run.run_id))
    assert words.startswith("run run: 1 round of 3 (target reached), model digits version 1")


def test_before_anything_is_known():
    look = RunProgress("run", "RUNNING", None, (), None)
    bar = make_bar("rounds", terminal())
    bar.update(bar.task_ids[0], completed=0, total=look.rounds)
    assert "round" in text_of(following.render_progress(look, bar, lines=10))
    assert not look.ended


def test_a_round_waits_for_as_many_devices_as_were_asked_for(run):
    run.cohort(1)
    assert "0/5" in text_of(following.rounds_table(replace(look_at(run), devices=2)))


def test_a_run_says_when_few_devices_came(run):
    run.evaluated(1, 0.5)
    document = read_run(run.federation, run.run_id)
    (done,) = document.rounds
    updates = (*done.updates[:2], done.updates[2].model_copy(update={"kind": "device"}))

    def with_wanted(count):
        return document.model_copy(
            update={"rounds": (done.model_copy(update={"updates": updates, "devices_wanted": count}),)}
        )

    assert run_result.few_devices(with_wanted(3)).startswith(
        "Fewer devices came than wanted in 1 of 1 rounds: 1 of 3 in round 1."
    )
    assert run_result.few_devices(with_wanted(1)) is None


def test_a_pipe_hears_once_of_a_long_wait(run, capsys):
    run.cohort(1)
    early = replace(look_at(run), devices=2)
    assert following.describe_long_wait(early) is None
    following.show_lines([replace(early, seconds=61)] * 2, Console(file=io.StringIO()))
    assert capsys.readouterr().err.count("Round 1 has 0 of 5 updates") == 1
    named = following.describe_long_wait(replace(early, seconds=61, awaited=("west",)))
    assert named.endswith("waits for the others (at most --device-wait): device west has not come.")


def test_a_private_run_on_devices_explains_its_missing_metrics_and_examples(run):
    run.evaluated(1, 0.5)
    usual = read_run(run.federation, run.run_id)
    assert (run_result.advise_measuring(usual), run_result.describe_capped_updates(usual)) == (None, None)
    update = usual.rounds[0].updates[0].model_copy(update={"kind": "device", "num_examples": 1000})
    given = RunInput(task="digits", cohort={"lambda": 0, "device": 1}, example_privacy={"epsilon": 3})
    rounds = (usual.rounds[0].model_copy(update={"updates": (update,)}),)
    private = usual.model_copy(update={"input": given, "rounds": rounds})
    assert "`edgetrain evaluate digits" in run_result.advise_measuring(private)
    assert "at most 1,000 examples" in run_result.describe_capped_updates(private)


def test_a_long_wait_looks_up_its_devices_once_and_a_terminal_names_them(run, monkeypatch):
    run.cohort(1)
    lookups = []
    monkeypatch.setattr("edgetrain.runs.following.name_awaited_devices", lambda *_: lookups.append(1) or ("west",))
    began = look_at(run).live.started_at
    times = iter([began + 59, *[began + 61] * 3])
    watcher = RunWatcher(run.federation, StartedRun(run.run_id, run.arn), clock=lambda: next(times))
    looks = [watcher.look() for _ in range(3)]
    assert ([look.awaited for look in looks], len(lookups)) == ([(), ("west",), ("west",)], 1)
    shown = io.StringIO()
    following.show_live([replace(looks[-1], devices=2)], Console(file=shown, width=200))
    assert "device west has not come" in shown.getvalue()
