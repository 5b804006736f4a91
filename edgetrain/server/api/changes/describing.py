"""Turn stored changes into those that readers get, each with its task, its sentence and its subjects.

`GET /changes` and the SDK both use this. A sentence is made when it is read, because a run gets its number only after
its start has been recorded.
"""

from edgetrain.contracts.changes import Change, ChangesDocument, ChangeSubject, StoredChange
from edgetrain.server.api.changes.sentences import make_sentence
from edgetrain.server.api.changes.words import Known
from edgetrain.server.state.change_facts import Facts
from edgetrain.server.state.changes import ChangeStore, StoredPage


def describe_changes(store: ChangeStore, page: StoredPage) -> ChangesDocument:
    """Describe a page. All its runs are looked up in one batch, and all its devices in another."""
    all_facts = [Facts.read(change.details) for change in page.changes]
    runs = store.find_runs(filter(None, (facts.run_id or facts.run for facts in all_facts)))
    names = store.find_device_names(filter(None, (facts.device for facts in all_facts)))
    changes = (
        _describe(change, Known(facts, runs.get(facts.run_id or facts.run or ""), names.get(facts.device or "")))
        for change, facts in zip(page.changes, all_facts, strict=True)
    )
    return ChangesDocument(changes=tuple(changes), next=page.next)


def _describe(change: StoredChange, known: Known) -> Change:
    subjects = []
    # A request that has not succeeded may name a task that does not exist.
    if known.task is not None and (change.result == "done" or known.place is not None):
        subjects.append(ChangeSubject(kind="task", id=known.task, name=known.task))
    if known.place is not None:
        subjects.append(ChangeSubject(kind="run", id=known.place.run_id, name=known.run.capitalize()))
    if known.facts.device is not None and known.device_name is not None:
        subjects.append(ChangeSubject(kind="device", id=known.facts.device, name=known.device_name))
    return Change(**dict(change), task=known.task, sentence=make_sentence(change, known), subjects=tuple(subjects))
