"""The part of a site that reads its data: it trains, evaluates, and answers questions about the tables.

The worker has no identity, so it cannot call the operator's API. It reads the orders that the courier (`courier.py`)
has stored. Its only outputs are a `SiteOutput` for the courier, and notes for the owner. No error of the work is raised
or logged, because its text may quote the data.

An *order* is one piece of work: `order.terms` say what is asked for, and `order.model` has the program and the training
settings, or is None for a question about the tables. An *attempt* is the id of one try at an order. `order.result` is
the name of its output, and is the same whenever the work is the same. The *policy* is the owner's rules, and `allowed`
is its part for one task. A *trainer* is a task's own training code. `Turns` does the measuring and training that sites
and devices share.
"""

import hashlib
import json
import math
import time
import traceback
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from pathlib import Path
from typing import Final

from edgetrain import keys
from edgetrain.clients.shared import layout, rules
from edgetrain.clients.shared.data import choose_division, divide_site_examples
from edgetrain.clients.shared.handing_over import hash_program, open_output, read_order, write_output
from edgetrain.clients.shared.kept_sides import Divided, KeptSides, Past, advise_forgetting
from edgetrain.clients.shared.results import bind_to_data, check_nothing_removed, list_versions
from edgetrain.clients.shared.turn import Turns
from edgetrain.clients.site.alone import compare, make_site_model, train_site_alone
from edgetrain.clients.site.answering import answer_question
from edgetrain.clients.site.places import OpenData, as_placed
from edgetrain.clients.site.trainer_files import delivery_of
from edgetrain.common.cores import Limited, limited_to
from edgetrain.common.text.names import plain
from edgetrain.contracts import (
    SiteNotes,
    SiteOrder,
    SiteOutput,
    SitePolicy,
    SiteResult,
    StoredFile,
    TaskPolicy,
)
from edgetrain.contracts.sites.divisions import UnrecordedTraining
from edgetrain.errors import (
    DataFileInvalid,
    EdgetrainError,
    ObjectNotFound,
    RefusalCode,
    UpdateLate,
    WorkRefused,
)
from edgetrain.federated import weights
from edgetrain.federated.auxiliary_tensors import drop_auxiliary_tensors
from edgetrain.models.evaluation.personal_words import describe_personal_model
from edgetrain.models.runtime.programs import Load, Program, load_built
from edgetrain.models.runtime.training_program import TrainingProgram
from edgetrain.storage.base import ObjectStore, parse_record, read_verified

#: After the training for a comparison has had to stop, its models may be measured for this long.
MEASURING_SECONDS: Final = 20


class Worker:
    """Keeps the last program and the last examples, so that the next round does not read them again."""

    def __init__(
        self,
        store: ObjectStore,
        open_data: OpenData,
        clock: Callable[[], float] = time.time,
        *,
        load: Load = load_built,
        limited: Limited = limited_to,
        running: Path | None = None,
    ) -> None:
        """Create a worker. Nothing is read yet.

        Args:
            store: the site's bucket or folder, with orders, outputs and notes.
            open_data: returns the folder with a task's data, and a hash of its files.
            clock: returns the seconds since the epoch.
            load: loads a training program. If it accepts trainers, it also has to limit their libraries' threads.
            limited: keeps a block within the policy's `cores`.
            running: the folder for a trainer's copy of its files; by default the temporary directory.
        """
        self._store = store
        self._open_data = open_data
        self._clock = clock
        self._limited = limited
        self._turns = Turns(store, self._read, load, lambda model: delivery_of(store, model, running))
        # The folders opened so far. In notes, their paths are replaced by the places that the policy names.
        self._opened: dict[Path, TaskPolicy] = {}
        # The values that identify the last examples (`wanted` in `_divide`), their record, and those examples.
        self._examples: tuple[object, KeptSides, Divided] | None = None

    def work(self, policy: SitePolicy, attempt: str, until: float = math.inf) -> None:
        """Do the work of an attempt's order before the time `until`, and store its output.

        If the same work was already done with the current data, that result is confirmed instead. Only the first result
        for the same work and data is ever kept.

        Raises:
            TransientError: the site's own storage does not answer.
        """
        # `base` has the global weights. It is empty if the courier expects the stored result to be confirmed.
        order, base = read_order(self._store, attempt)
        notes: list[str] = []
        with self._quietly(attempt, notes), self._limited(policy.cores):
            allowed = self._allowed(policy, order)
            # The folder, and the hash of its files.
            opened = self._folder_of(order.terms.task, allowed)
            # `is_done` says that a result is stored, but only the worker can check that it fits the current data.
            name = self._find_current(order, opened[1]) if order.is_done else None
            if name is None:
                # This records which files exist, and in which state.
                before = list_versions(opened[0])
                base = base or self._read_earlier_weights(order)
                output, update = self._output(policy, attempt, order, base, opened, min(until, order.deadline), notes)
                # The data are opened again, which updates a bucket's copy. A result must not leave if the owner has
                # deleted some of its data meanwhile.
                check_nothing_removed(before, list_versions(self._folder_of(order.terms.task, allowed)[0]))
                output = output.model_copy(update={"data": opened[1], "attempt": attempt})
                # Outputs are written once. If the order's name is taken by a result of other data, this one gets a name
                # that includes the hash of its data.
                if not write_output(self._store, order.result, output, update):
                    name = self._find_current(order, opened[1]) or bind_to_data(order, opened[1]).result
                    write_output(self._store, name, output, update)
            # This tells the courier which stored result to send. Otherwise it sends the one with the order's name.
            if name is not None:
                self._store.put_once(layout.confirmed(attempt), name.encode())
        self._note(attempt, notes)

    def _find_current(self, order: SiteOrder, data: str) -> str | None:
        """Return the name of a stored result of this order that was made from the data with this hash, or None.

        The first result has the order's own name. Later ones have a name that is bound to their data.
        """
        for name in (order.result, bind_to_data(order, data).result):
            if (found := open_output(self._store, name)) is not None and found[0].data == data:
                return name
        return None

    def _read_earlier_weights(self, order: SiteOrder) -> bytes:
        """Return the weights for work that is done again: the courier has not downloaded them a second time.

        Raises:
            WorkRefused: they are no longer stored.
        """
        if order.model is None:
            return b""
        # The stored result names the attempt that made it, and that attempt's order has the weights.
        found = open_output(self._store, order.result)
        if found is not None and found[0].attempt is not None:
            with suppress(ObjectNotFound):
                return read_order(self._store, found[0].attempt)[1]
        raise WorkRefused(
            "the data have changed since this round's result was made: ask the operator for a new run", code="data"
        )

    def compare(self, policy: SitePolicy, attempt: str, until: float = math.inf) -> None:
        """Train a model on the site's data alone, and note its metrics next to those of the run's model.

        In a run with `personal`, the site also makes its personal model. Raises as `work` does.
        """
        order, last = read_order(self._store, attempt)  # the weights are those of the run's last model
        notes = list[str]()
        comparison = None
        model = order.model
        with self._quietly(attempt, notes), self._limited(policy.cores):
            # `first` is the model with which the run began, from which the site's own training starts too.
            if model is not None and model.first is not None:
                allowed = self._allowed(policy, order)
                program = self._turns.program_of(model)
                # The empty list discards the reader's notes about the data.
                examples = self._divide(policy, order, program, self._folder_of(order.terms.task, allowed), []).examples
                first = weights.decode(self._read(model.first))
                shared = weights.decode(last)
                state_files = self._turns.state_of(order, model)
                # A site has its own model in two cases: a strategy keeps one (`personal`), or the run asks for further
                # training on the site's data (`has_local_step`).
                personal = state_files.own_model(program.spec, shared, state_files.read(notes.append))
                has_local_step = order.terms.alone is not None and order.terms.alone.personal is not None
                description_key = keys.own_model_description(order.site, order.terms.run_id)
                if personal is not None or has_local_step:
                    self._store.put(description_key, b"")  # an earlier one would describe the replaced weights
                    state_files.save(personal or drop_auxiliary_tensors(shared))  # in case the time runs out below
                    spec_key = keys.own_model_spec(order.site, order.terms.run_id)
                    # Saving the model later needs the program's description, and the copy in the inbox expires.
                    self._store.put(spec_key, program.spec.model_dump_json().encode())
                    notes.append(f"`edgetrain site model {order.terms.run_id}` saves this site's own model")
                try:
                    with self._limit_features(program, order.site, until + MEASURING_SECONDS):
                        alone = train_site_alone(program, examples, order, first, until=until, clock=self._clock)
                        site_model = make_site_model(
                            program, examples, order, first, personal or shared, alone, until=until, clock=self._clock
                        )
                        if site_model is not None:
                            state_files.save(site_model.weights)
                            description = describe_personal_model(
                                "This site", site_model.choice, site_model.reason, site_model.scarce
                            )
                            self._store.put(description_key, description.encode())
                            notes.append(description)
                        if alone is not None:
                            comparison = compare(program, examples, order, alone, shared, site_model or personal)
                    if comparison is None and (alone is not None or not len(examples.test_x)):
                        notes.append("There is no comparison, because the site has no test set: raise test_share")
                except UpdateLate as error:
                    notes.append(f"There is no comparison ({error}): set instance_type, for a longer job")
        self._store.put(
            layout.comparison(attempt), SiteNotes(notes=tuple(notes), comparison=comparison).model_dump_json().encode()
        )

    def read(self, policy: SitePolicy, attempt: str) -> None:
        """Open the data of all tasks as a trial.

        If that fails, the attempt has an output and notes. Raises as `work` does.
        """
        notes: list[str] = []
        with self._quietly(attempt, notes), self._limited(policy.cores):
            for task, allowed in policy.tasks.items():
                self._folder_of(task, allowed)
        self._note(attempt, notes)

    def _note(self, attempt: str, notes: list[str]) -> None:
        if notes:
            self._store.put(layout.notes(attempt), SiteNotes(notes=tuple(notes)).model_dump_json().encode())

    @contextmanager
    def _quietly(self, attempt: str, notes: list[str]) -> Iterator[None]:
        """Turn the block's errors and warnings into notes for the owner, and do not raise them.

        After an error, the attempt's output is a refusal with only a code, which cannot reveal any data.
        """
        with warnings.catch_warnings(record=True) as warned:
            try:
                yield
            except Exception as error:
                is_ours = isinstance(error, EdgetrainError)
                notes.append(str(error) if is_ours else "".join(traceback.format_exception(error)))
                write_output(self._store, attempt, SiteOutput(result=SiteResult(refusal=_code_of(error))))
        notes[:] = [as_placed(note, self._opened) for note in (*notes, *(str(warning.message) for warning in warned))]

    def _folder_of(self, task: str, allowed: TaskPolicy) -> tuple[Path, str]:
        folder, data = self._open_data(task, allowed)
        self._opened[folder] = allowed
        return folder, data

    def _allowed(self, policy: SitePolicy, order: SiteOrder) -> TaskPolicy:
        """Apply the policy once more, so that a faulty courier cannot order what it forbids."""
        model = order.model
        program = None if model is None else hash_program(model)
        # Below `CONTROL` are the owner's pause and approvals of programs. Only the courier applies a pause, so the
        # keys need to be listed only for a program that the policy does not name.
        named = policy.tasks[order.terms.task].programs if order.terms.task in policy.tasks else ()
        approved: set[str] = set()
        if program is not None and program not in named:
            approved = set(self._store.keys(layout.CONTROL)) - {layout.PAUSED}
        return rules.check_work(policy, order.terms, None if model is None else model.terms, program, approved)

    def _output(
        self,
        policy: SitePolicy,
        attempt: str,
        order: SiteOrder,
        body: bytes,
        opened: tuple[Path, str],
        deadline: float,
        notes: list[str],
    ) -> tuple[SiteOutput, bytes]:
        """Do the work, and return its output and the bytes of its update. The caller has applied the policy.

        `body` has the global weights, and `opened` is the folder with the data and the hash of its files.
        """
        allowed = policy.tasks[order.terms.task]
        model = order.model
        if model is None:
            return SiteOutput(result=answer_question(self._store, opened[0], order, policy)), b""
        program = self._turns.program_of(model)
        divided = self._divide(policy, order, program, opened, notes)
        examples = divided.examples
        if order.terms.work == "train":
            divided.record_training(self._clock())
        # This mark tells the courier that work which costs privacy budget has begun.
        if policy.max_epsilon or policy.max_example_epsilon or model.terms.settings.example_privacy:
            self._store.put_once(layout.begun(attempt), b"")  # from here on, a failure costs as much as a result
        try:
            with self._limit_features(program, order.site, deadline):
                # The other results, such as the strategy's state, are not needed here. With `hides_failures`, a failed
                # training gives an update of zeros with noise, because an error could reveal something about the data.
                output, update, *_ = self._turns.take(
                    order,
                    model,
                    weights.decode_as_views(body),
                    examples,
                    allowed,
                    hides_failures=policy.max_epsilon is not None,
                    deadline=deadline,
                    clock=self._clock,
                    note=notes.append,
                    metrics_noise=rules.choose_metrics_noise(policy, order.terms),
                    has_budget=policy.max_epsilon is not None or policy.max_example_epsilon is not None,
                )
        except UpdateLate as error:
            # The earlier deadline was either the end of this function's or job's time, or that of the round.
            remedy = (
                "set instance_type, for a longer job" if deadline < order.deadline else "ask for a longer --device-wait"
            )
            raise WorkRefused(f"{error}: {remedy}", code="failed") from error
        columns = None if output.update is None else _order_of(examples.columns, order.terms.run_id)
        result = output.result.model_copy(update={"input_order": columns})
        return SiteOutput(result=result, update=output.update), update

    def _limit_features(self, program: Program, site: str, deadline: float) -> AbstractContextManager[None]:
        """Return a context in which the frozen layers stop computing features at the deadline.

        *Features* are the outputs of a model's first layers if these are not trained. If those layers are a large
        backbone, a single step or measurement could outlast the Lambda function.
        """

        def refuse_if_late() -> None:
            if self._clock() > deadline:
                raise UpdateLate("the time ran out while the frozen layers computed features", client=site)

        return program.guard_features(refuse_if_late) if isinstance(program, TrainingProgram) else nullcontext()

    def _divide(
        self, policy: SitePolicy, order: SiteOrder, program: Program, opened: tuple[Path, str], notes: list[str]
    ) -> Divided:
        """Return the site's examples for a program. They are read again only if something has changed."""
        spec = program.spec
        task = order.terms.task
        allowed = policy.tasks[task]
        folder, data = opened
        # This refuses a trainer that makes its own batches, if the policy relies on their order or number.
        rules.check_own_order(allowed, spec)
        is_private = rules.protects_examples(policy, None if order.model is None else order.model.terms)
        wanted = (task, folder, data, spec, allowed.read, order.site, is_private)
        is_new = self._examples is None or self._examples[0] != wanted or self._examples[1].has_changed()
        # A trainer's `read` may find other examples although no visible file has changed.
        if self._examples is None or is_new or spec.reads_own_data:
            self._examples = None  # so that two data sets are never in memory
            sides = KeptSides(self._store, task, advise_forgetting("site", task), lambda: self._read_past(order))
            division = choose_division(folder, spec, allowed.read, is_private=is_private)
            divided = divide_site_examples(folder, order.site, division, sides, allowed.min_group, program)
            self._examples = wanted, sides, divided
            if is_new:
                notes += divided.examples.notes
        return self._examples[2]

    def _read_past(self, order: SiteOrder) -> Past | None:
        file = order.unrecorded
        return None if file is None else Past(parse_record(self._read(file), file.key, UnrecordedTraining))

    def _read(self, file: StoredFile) -> bytes:
        return read_verified(self._store, file.key, file.sha256)


def _order_of(columns: Sequence[str], run_id: str) -> str | None:
    """Return a checksum of the columns' names in their order, which a run compares between its sites.

    It is None if the columns have no names. It includes the run's id, so it cannot be compared between runs.
    """
    if all(name.isdigit() or not name for name in columns):
        return None
    return hashlib.sha256(json.dumps([run_id, *map(plain, columns)]).encode()).hexdigest()


def _code_of(error: Exception) -> RefusalCode:
    if isinstance(error, WorkRefused):
        return error.code
    return "data" if isinstance(error, DataFileInvalid) else "failed"
