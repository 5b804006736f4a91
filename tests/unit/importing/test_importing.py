"""An import is atomic: even after an interruption, a run finds data and a program that belong together."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from edgetrain import limits
from edgetrain.cloud.federation import Federation
from edgetrain.contracts import DataIndex, TaskSpec, TensorSpec
from edgetrain.contracts.tasks import FrozenCost
from edgetrain.datasets.arrays.client_files import HoldOut
from edgetrain.documents.general import ImportDocument
from edgetrain.errors import DataFileInvalid, DataNotFound, LayerNotSupported, UsageError
from edgetrain.importing.imports import import_task
from edgetrain.operating.erasure.erase import erase_client
from edgetrain.server.state.current_task import read_index, read_program
from edgetrain.server.validation.workload import check_comparison_time
from edgetrain.tables import Columns, Number, Text, Tokenizer
from edgetrain.tasks.base import Task
from edgetrain.tasks.partition import Split
from tests.helpers.fakes.federation import memory_federation
from tests.helpers.fakes.tables import table_source
from tests.helpers.fakes.tasks import LABELS, REFUSED, edited, replace_builds, write_tables
from tests.helpers.sentences import TOKENIZER

AFTER = (*LABELS, "huge")


@pytest.fixture(autouse=True)
def _no_tensorflow(monkeypatch: pytest.MonkeyPatch) -> None:
    replace_builds(monkeypatch)


@pytest.fixture
def federation() -> Federation:
    return memory_federation()


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return write_tables(tmp_path)


def run_import(federation: Federation, folder: Path, of: Task, **more: Any) -> ImportDocument:
    return import_task(federation, of, table_source(of, folder, HoldOut()), progress=lambda _: None, **more)


def current(federation: Federation) -> tuple[DataIndex, TaskSpec]:
    """Return the data and the program with which a run would start."""
    index = read_index(federation.data, "starter")
    return index, read_program(federation.models, index)[1]


def test_data_and_program_become_current_together(federation: Federation, folder: Path) -> None:
    document = run_import(federation, folder, edited())
    index, spec = current(federation)
    assert (index.dataset_id, spec.labels) == (document.dataset_id, LABELS)
    run_import(federation, folder, edited(AFTER))
    index, spec = current(federation)
    assert index.encoding is not None
    assert index.encoding.labels == spec.labels == AFTER


def test_a_refused_import_changes_nothing(federation: Federation, folder: Path) -> None:
    run_import(federation, folder, edited())
    before = snapshot(federation)
    with pytest.raises(LayerNotSupported):
        run_import(federation, folder, edited(AFTER, title=REFUSED))
    assert snapshot(federation) == before, "nothing is read, or stored, for a program that cannot be"
    (folder / "station-1.csv").write_text("label,a,b,c,d\nlow,1,2,3,4\ntall,1,2,3,4\n")
    with pytest.raises(DataFileInvalid):
        run_import(federation, folder, edited(AFTER))
    assert pointers(federation) == {key: before[key] for key in pointers(federation)}
    with pytest.raises(UsageError, match="clients is 9999"):
        import_task(federation, edited(), Split(9999, 1.0, 0), progress=lambda _: None)
    assert pointers(federation) == {key: before[key] for key in pointers(federation)}


def test_an_import_fails_if_an_erasure_deletes_a_part_of_it(federation: Federation, folder: Path) -> None:
    client = next(iter(run_import(federation, folder, edited()).examples_per_client))

    def erase_at_the_end(done: int, total: int) -> None:
        if done == total:
            erase_client(federation, "starter", client)

    with pytest.raises(DataNotFound, match="deleted a part of these data during their import"):
        run_import(federation, folder, edited(AFTER), stored=erase_at_the_end)
    index, spec = current(federation)
    assert (client in {one.client for one in index.clients}, spec.labels) == (False, LABELS)
    erase_client(federation, "starter", client)
    assert not [key for key in federation.data.keys("") if client in key]


class Killed(BaseException):
    """The simulated process has ended."""


def test_an_import_killed_at_any_point_leaves_a_valid_pair_and_can_be_repeated(folder: Path) -> None:
    between = 0
    for write in range(1, 1000):
        federation = memory_federation()
        run_import(federation, folder, edited())
        before = current(federation)
        pointed = pointers(federation)
        if end_before(write, federation, folder, edited(AFTER)):
            break
        assert current(federation) == before, write
        between += pointers(federation) != pointed
        # Another import that is killed at the same point also preserves the pair.
        assert not end_before(write, federation, folder, edited(AFTER[::-1]))
        assert current(federation) == before, write
        run_import(federation, folder, edited(AFTER))
        index, spec = current(federation)
        assert index.encoding is not None
        assert index.encoding.labels == spec.labels == AFTER
    assert between == 1, "once one pointer was written and the other was not"


def end_before(write: int, federation: Federation, folder: Path, of: Task) -> bool:
    """Run an import in a process that ends before its nth write to any bucket. Return whether it made fewer writes."""
    left = write

    def counted(put: Callable[..., Any]) -> Callable[..., Any]:
        def put_or_end(*arguments: Any, **more: Any) -> Any:
            nonlocal left
            left -= 1
            if left <= 0:
                raise Killed
            return put(*arguments, **more)

        return put_or_end

    with pytest.MonkeyPatch.context() as patch:
        for store in (federation.data, federation.models):
            for name in ("put", "put_once"):
                patch.setattr(store, name, counted(getattr(store, name)))
        try:
            run_import(federation, folder, of)
        except Killed:
            return False
    return True


def snapshot(federation: Federation) -> dict[str, bytes]:
    return {key: store.get(key) for store in (federation.data, federation.models) for key in store.keys("")}


def pointers(federation: Federation) -> dict[str, bytes]:
    return {key: body for key, body in snapshot(federation).items() if key.endswith("/current.json")}


@pytest.mark.parametrize(("words", "share", "tests"), [(0, 1 / 16, 40), (5, 1 / 8, 32), (70, 1, 4)])
def test_a_slow_encoder_is_measured_on_as_many_texts_as_their_lengths_allow(
    federation, tmp_path, monkeypatch, words, share, tests
):
    cost = FrozenCost(multiply_adds=100 * limits.LAMBDA_MULTIPLY_ADDS, memory_bytes=0)
    monkeypatch.setattr(limits, "MIN_COUNTED_ANSWERS", 1)
    monkeypatch.setattr("edgetrain.importing.imports.find_frozen_cost", lambda _: cost)
    columns = Columns(Number("age"), Text("note", 0), tokenizer=Tokenizer(TOKENIZER, 64))
    task = edited(columns=columns, x=TensorSpec(name="x", shape=(columns.width,)))
    rows = [f"{age},{'help ' * words},{LABELS[age % 3]}" for age in range(80)]
    (tmp_path / "desk.csv").write_text("\n".join(["age,note,label", *rows]))
    source = table_source(task, tmp_path, HoldOut(share=0.5, last=True))
    import_task(federation, task, source, progress=(said := []).append)
    index = read_index(federation.data, task.name)
    assert (index.token_share, index.test_examples) == (share, tests)
    assert any(line.startswith("This model is slow") for line in said) == (tests < 40)
    check_comparison_time(index, cost.shorten(index.token_share))
