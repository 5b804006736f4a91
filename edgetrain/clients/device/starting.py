"""Assemble a device's parts from its folder, for the commands and for the Python API.

The folder has the device's identity, and two folders for each task: `tasks/TASK` for answering (`open_device`), and
`training/TASK` for training (`open_training`). Each has its own lock, so one process can answer while another trains,
but no two can do the same job.
"""

import errno
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from edgetrain import limits
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.background import Sleep
from edgetrain.clients.device.choice import Choice
from edgetrain.clients.device.conditions import Condition
from edgetrain.clients.device.data import DataFolder
from edgetrain.clients.device.device import Device
from edgetrain.clients.device.greeting import skip_greeting
from edgetrain.clients.device.health import HealthMonitor
from edgetrain.clients.device.http import Http
from edgetrain.clients.device.identity import Identity, check_api_url, read_identity
from edgetrain.clients.device.joining import Participant
from edgetrain.clients.device.keeping import Keeper, KeepOptions
from edgetrain.clients.device.kept_apart import (
    claim_for_training,
    mark,
    read_claimed_data,
    require_corrected,
    require_outside_training,
)
from edgetrain.clients.device.ledger import has_spent
from edgetrain.clients.device.machine import Machine
from edgetrain.clients.device.models import Models
from edgetrain.clients.device.omitted_limit import check_limit
from edgetrain.clients.device.own_model import OwnModel
from edgetrain.clients.device.personal_store import PersonalStore
from edgetrain.clients.device.personalising import Personaliser, PersonalOptions
from edgetrain.clients.device.queue import Queue
from edgetrain.clients.device.running import Pauses
from edgetrain.clients.device.sharing import Sharing
from edgetrain.clients.device.terms import Terms, check_task
from edgetrain.clients.device.training import RETRY_SECONDS, Contribution, Trainer
from edgetrain.clients.device.transfers import Transfers
from edgetrain.clients.device.watching import Watcher
from edgetrain.common.cores import check_cores, cores_in_words, usable_cores
from edgetrain.common.locks import locked
from edgetrain.common.p256 import PrivateKey
from edgetrain.common.text.addresses import find_address
from edgetrain.common.text.option_words import option
from edgetrain.contracts import SiteData
from edgetrain.errors import DeviceBusy, UsageError
from edgetrain.migrations.folders.devices import migrate_device
from edgetrain.models.inference.self_test import load_tested
from edgetrain.models.runtime.trainers.program import load_program


@contextmanager
def open_device(
    folder: Path,
    task: str,
    *,
    send: str | None,
    api: str | None,
    http: Http,
    say: Callable[[str], None],
    keep: KeepOptions | None = None,
    model: OwnModel | None = None,
    sharing: Sharing | None = None,
    day_seconds: float = limits.COUNTED_DAY_SECONDS,
    is_personal: bool = False,
) -> Iterator[Device]:
    """Open a device to answer the input of one task, and lock that task's folder meanwhile.

    Args:
        folder: the device's folder.
        task: the task's name.
        send: which images are sent to the API; see `Choice.parse`.
        api: a URL that replaces the one stored at enrolment.
        http: makes the requests.
        say: receives messages for people.
        keep: where doubtful input is stored for the owner, and how much of it.
        model: a model to run in place of the version that is rolled out.
        sharing: the owner's permission to send counts of input and answers.
        day_seconds: the length of the period whose counts are checked for drift together.
        is_personal: whether to answer with the personal models that `create_personaliser` makes.

    Raises:
        UsageError: a setting is invalid, or the task already runs from this folder.
        DeviceNotEnrolled: the folder has no identity.
    """
    choice = Choice.parse(send)
    identity, key = load_enrolment(folder, task, api)
    task_folder = folder / "tasks" / task
    task_folder.mkdir(parents=True, exist_ok=True)
    remedy = ": stop the other process. If it is a Python program, let it open the device with updates=False"
    with alone(task_folder / "lock", f"task {task} runs", remedy), ExitStack() as locks:
        keeper = None
        if keep is not None:
            require_outside_training(keep.folder, folder / "training")
            keeper = _keeper(keep, task_folder, locks, say)
        if sharing is not None and has_spent(folder):
            say(
                "this device has trained within a privacy limit, "
                f"which does not cover what {option('share_counts')} sends"
            )
        watcher = Watcher(task_folder, say, sharing=sharing, day_seconds=day_seconds)
        locks.callback(watcher.store)
        skip_greeting()  # keeps the message that LiteRT prints with its first model from the user
        models = model or Models(task_folder, task, identity.publisher, load_tested)
        personal = PersonalStore(task_folder, say)
        if model is None:
            # This removes the personal models of versions that are gone, and records for other processes whether
            # personal models are in use.
            personal.sweep()
            personal.mark_use(is_in_use=is_personal)
        queue = Queue(task_folder / "queue")
        if not choice.allows_sending and (waiting := len(queue)):
            say(
                f"images that an earlier start has queued stay on this device, {waiting:,} in {task_folder / 'queue'}: "
                "`edgetrain device run --send doubtful` uploads them; or delete that folder"
            )
        try:
            yield Device(
                task=task,
                api=DeviceApi(identity, key, http, transfers=Transfers(http, say)),
                models=models,
                queue=queue,
                health=HealthMonitor(task_folder),
                watcher=watcher,
                choice=choice,
                say=say,
                clock=time.time,
                keeper=keeper,
                personal=personal if is_personal else None,
            )
        # `models.close` records a regular end. Without it, this start counts against a version that is still on trial.
        except UsageError, OSError, KeyboardInterrupt:  # such as bad input, or a closed pipe
            models.close()
            raise
        models.close()  # not after another error, which the version may have caused


def choose_personal_options(
    folder: Path,
    task: str,
    training: tuple[Path, Terms] | None,
    examples: Path | None,
    *,
    only_when: Collection[Condition] = (),
    cores: int | None = None,
    every: float | None = None,
) -> PersonalOptions:
    """Return the options for making personal models, above all the folder with their examples.

    That is the folder of this process's `training`, or else `examples`, or else the folder that the device last trained
    on.

    Raises:
        UsageError: there is no such folder, or both are given.
    """
    check_cores(cores)
    found: tuple[Path, SiteData] | None
    if training is not None and examples is not None:
        raise UsageError(
            f"this device makes its personal model from the folder that it trains on: leave out {option('examples')}"
        )
    if training is not None:
        data, terms = training
        found = data, terms.rules.read
        cores = usable_cores(cores, terms.policy.cores)
    elif examples is not None:
        found = examples, SiteData()
    elif (found := read_claimed_data(folder / "training" / task)) is None:
        raise UsageError(
            f"{option('personal')} needs labelled examples: "
            f"give their folder with {option('examples')}, or with {option('train')} to take part in runs, too"
        )
    path, settings = found
    if not path.exists():
        if (address := find_address(path)) is not None:
            raise UsageError(
                f"this device last trained on {address}, of which it keeps no copy: give it as {option('examples')}"
            )
        raise UsageError(f"{path} does not exist: expected the folder for your examples, which may still be empty")
    return PersonalOptions(path.absolute(), settings, only_when, cores, every or limits.DEVICE_POLL_SECONDS)


def create_personaliser(
    folder: Path, device: Device, options: PersonalOptions, *, api: str | None, http: Http, say: Callable[[str], None]
) -> Personaliser:
    """Return what makes the personal models of a device that was opened in `folder`.

    Raises:
        UsageError: its task cannot have any, or the examples include a folder of `--keep`.
    """
    if device.personal is None or not isinstance(device.models, Models):
        raise UsageError(f"{option('personal')} continues the version that is rolled out: leave out --model")
    device.check_personal()
    require_corrected(options.data)
    return Personaliser(
        models=device.models,
        store=device.personal,
        training=folder / "training" / device.task,
        api=DeviceApi(*load_enrolment(folder, device.task, api), http, transfers=Transfers(http, say)),
        options=options,
        machine=Machine(),
        say=say,
    )


def _keeper(keep: KeepOptions, task_folder: Path, locks: ExitStack, say: Callable[[str], None]) -> Keeper:
    """Create the folder for doubtful images, and lock it until `locks` ends."""

    def refuse() -> None:
        raise UsageError(f"another process keeps images in {keep.folder}: expected a separate folder for each")

    try:
        keep.folder.mkdir(parents=True, exist_ok=True)
        locks.enter_context(locked(keep.folder, refuse))
        # The mark makes training refuse this folder, because the labels in it have not been corrected.
        mark(keep.folder)
    except OSError as error:
        if error.errno not in {errno.ENOSPC, errno.EDQUOT}:  # on a full disk, detection starts all the same
            raise UsageError(
                f"--keep {keep.folder} is not a writable folder ({error.strerror or error}): choose another"
            ) from error
    return Keeper(keep, task_folder, say)


@contextmanager
def open_training(
    folder: Path,
    data: Path,
    terms: Terms,
    *,
    api: str | None = None,
    only_when: Collection[Condition] = (),
    every: float | None = None,
    cores: int | None = None,
    rounds: int | None = None,
    once: bool = False,
    also_answers: bool,
    http: Http,
    tell: Callable[[Contribution], None],
    say: Callable[[str], None],
) -> Iterator[Callable[..., None]]:
    """Lock a task's training, and yield a function that takes part in its rounds.

    Args:
        folder: the device's folder.
        data: the folder with the examples.
        terms: the task, and what the owner allows.
        api: a URL that replaces the one stored at enrolment.
        only_when: the conditions that must hold for the device to train.
        every: the seconds between requests for work.
        cores: the most cores to use. The terms may allow fewer, and the default is all.
        rounds: the function ends after this many rounds, over all its calls.
        once: whether the function ends after one request for work.
        also_answers: whether the process answers input, too. The examples are then not read here, but by each call of
            the function. `Background` calls it again after a failure, so the folder may be empty or invalid at first.
        http: makes the requests.
        tell: receives the outcome of each round.
        say: receives messages for people.

    Raises:
        UsageError: a setting is invalid, or the task is already being trained from this folder.
        DeviceNotEnrolled: the folder has no identity.
        DataFileInvalid: the examples are invalid. With `also_answers`, the function raises this and the next error.
        DeviceLedgerUnusable: there is a limit, and the folder's ledger is damaged.
    """
    if also_answers and not data.exists():
        raise UsageError(f"{data} does not exist: expected the folder for your examples, which may still be empty")
    check_cores(cores)
    # A process that answers passes its interval for new versions, which may be long. Requests for work are at least as
    # frequent as those of an awake device.
    if also_answers and every:
        every = min(every, limits.IDLE_PAUSE_SECONDS)
    client = DeviceApi(*load_enrolment(folder, terms.task, api), http, transfers=Transfers(http, say))
    migrate_device(folder)
    done = 0

    def count(contribution: Contribution) -> None:
        nonlocal done
        done += not contribution.is_evaluation
        tell(contribution)

    def create_participant(sleep: Sleep) -> Participant:
        examples = _read_examples(data, terms, cores, say)
        skip_greeting()
        trainer = Trainer(client, examples, terms, load_program, folder=folder, cores=cores, sleep=sleep)
        spent = trainer.describe_spending()
        check_limit(folder, terms.task, has_limit=spent is not None)
        if spent is not None:
            say(spent)
        return Participant(
            api=client,
            data=examples,
            trainer=trainer,
            machine=Machine(),
            only_when=only_when,
            every=every,
            tell=count,
            say=say,
            pauses=Pauses(RETRY_SECONDS),
            sleep=sleep,
        )

    def take_part(sleep: Sleep = time.sleep) -> None:
        participant = prepared or create_participant(sleep)
        if once:
            participant.once()
        else:
            participant.run(None if rounds is None else rounds - done)

    training_folder = folder / "training" / terms.task
    training_folder.mkdir(parents=True, exist_ok=True)
    with alone(training_folder / "lock", f"task {terms.task} is being trained"):
        say(f"training uses {cores_in_words(cores, terms.policy.cores)}")
        prepared = None if also_answers else create_participant(time.sleep)
        # This records the folder of the data, so that `--keep` cannot store uncorrected examples there.
        claim_for_training(data, training_folder, terms.rules.read)
        yield take_part


def _read_examples(data: Path, terms: Terms, cores: int | None, say: Callable[[str], None]) -> DataFolder:
    # An allowed trainer may read the files itself, unless its source has shown that it takes arrays.
    may_be_own = bool(terms.rules.trainers) and not terms.takes_arrays
    cores = usable_cores(cores, terms.policy.cores)
    return DataFolder(
        data, say, terms.rules.read, has_policy=terms.home is not None, may_be_own=may_be_own, cores=cores
    )


def load_enrolment(folder: Path, task: str, api: str | None) -> tuple[Identity, PrivateKey]:
    """Migrate the device's folder, and return its identity with the API's current URL, and its key."""
    check_task(task)
    # A device answers from a folder that cannot be written, too. Whatever trains migrates it again, and fails then.
    with suppress(OSError):
        migrate_device(folder)
    identity, key = read_identity(folder)
    return identity if api is None else identity.model_copy(update={"api": check_api_url(api)}), key


@contextmanager
def alone(file: Path, what: str, remedy: str = "") -> Iterator[None]:
    """Keep other processes from doing the same in this folder. The lock ends with the process, however that ends."""

    def refuse() -> None:
        raise DeviceBusy(f"{what} on this device already{remedy}")

    if not file.exists():  # an existing one may be read-only
        file.touch()
    with locked(file, refuse):
        yield
