"""Erase the single examples that the results of runs and central trainings quote.

A result may show test examples, such as the worst images or rows. Erasing a client's data has to remove these too.
The results do not record which client an example came from, so all of their examples are removed.
"""

from collections.abc import Callable

from edgetrain import keys
from edgetrain.cloud.federation import Federation
from edgetrain.contracts import Contract, ScoredModel
from edgetrain.contracts.drift import Reference
from edgetrain.contracts.results import RunQuality
from edgetrain.contracts.single_examples import drop_examples
from edgetrain.migrations.deployment.references import renew_ranges
from edgetrain.storage.base import ObjectStore, delete_noncurrent, delete_prefix, find_record, write_record


def erase_run_results(runs: ObjectStore, run_id: str) -> None:
    """Remove the single examples from each `quality.json` and `reference.json` of a run.

    A run that was extended by further rounds has these files more than once.
    """
    # The pattern also matches the beginning of the key of a copy that `_rewrite_record` has left. `match[0]` is then
    # the record's own key, so an interrupted rewrite is finished even if the record is missing.
    matches = map(keys.ROUND_RESULT.match, (one.key for one in runs.versions(keys.rounds_prefix(run_id))))
    for key in sorted({match[0] for match in matches if match}):
        if key.endswith(keys.REFERENCE_FILE):
            _rewrite_record(runs, key, Reference, renew_ranges)
        else:
            _rewrite_record(runs, key, RunQuality, drop_examples)


def erase_training_results(federation: Federation, training_id: str) -> int:
    """Remove the single examples from `scored.json`, and delete the stored report and the job's output.

    Returns the number of deleted keys.
    """
    _rewrite_record(federation.runs, keys.training_file(training_id, keys.SCORED_FILE), ScoredModel, drop_examples)
    reports = delete_prefix(federation.runs, keys.training_file(training_id, keys.TRAINING_REPORT_FILE))
    return reports + delete_prefix(federation.models, f"{keys.job_output(training_id)}/")


def _rewrite_record[Record: Contract](
    runs: ObjectStore, key: str, kind: type[Record], clean: Callable[[Record], Record]
) -> None:
    """Replace a write-once record by the result of `clean`.

    The record has to be deleted before it can be written again. So the cleaned one is first stored under another key,
    where the next call finds it if this one is interrupted.
    """
    copy = keys.replacement(key)
    cleaned = find_record(runs, copy, kind)
    if cleaned is None:
        stored = find_record(runs, key, kind)
        cleaned = None if stored is None else clean(stored)
        if cleaned is None or cleaned == stored:
            delete_noncurrent(runs, key)
            return
        write_record(runs, copy, cleaned)
    # `versions` lists by prefix, so other keys may be among them.
    runs.delete([version for version in runs.versions(key) if version.key == key])
    write_record(runs, key, cleaned)
    delete_prefix(runs, copy)
