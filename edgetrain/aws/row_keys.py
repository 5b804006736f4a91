"""Build the keys of the state table's rows. The keys of a new kind of row belong here.

The state table is one DynamoDB table for all kinds of row. A row has a partition key (`PK`) and a sort key (`SK`); a
constant that is a pair is the whole key of a single row. A query returns a partition in the order of its sort keys as
text. So numbers are padded with zeros, and are subtracted from a large one if the newest row should come first.

The stores in `edgetrain/server/state/` read and write the rows, and explain them in full. The IAM grants name
partitions with the same functions, often with `*` as an argument. Stored rows keep their keys, so a change here hides
them from the code.

- An *index* is a partition with extra rows in another order, which the code maintains itself.
- A *check-in* is the row of a device or browser that asks for a task's work.
- *Counts* are histograms of a model's input and answers. A *source* of counts is a device or the endpoint, and a
  *judgement* says whether they have drifted. WatchFleet is the function that judges them each minute.
- An *attempt* is what a schedule does at one due time, such as a retraining.
"""

from typing import Final

# The partition of the runs' own rows; the sort key is the run's id.
DYNAMO_RUNS: Final = "RUNS"
#: The partition of the tasks' privacy budgets; the sort key is the task.
DYNAMO_PRIVACY: Final = "PRIVACY"
# The sort key of the row in `dynamo_round` whose presence says that the round is sealed.
DYNAMO_SEAL: Final = "SEAL"
# In `dynamo_model`, this and a version's number are the sort key of a row that names the version's run.
DYNAMO_VERSION: Final = "VERSION#"
#: The partition of the index of runs, which has each run by id, by number and by time.
DYNAMO_RUN_INDEX: Final = "RUN-INDEX"
#: The beginning of all sort keys from `dynamo_run_time`.
DYNAMO_RUN_TIME: Final = "TIME#"


def dynamo_run_place(run_id: str) -> str:
    """Return the sort key by id in the index. The row has the run's number, and the runs that compared its version."""
    return f"ID#{run_id}"


def dynamo_run_numbers(task: str) -> str:
    """Return the beginning of the sort keys of a task's runs in the index."""
    return f"NUMBER#{task}#"


def dynamo_run_number(task: str, number: int) -> str:
    """Return the sort key of one of a task's runs in the index. The highest number comes first."""
    return f"{dynamo_run_numbers(task)}{10**9 - number:09d}"


def dynamo_run_time(seconds: float, run_id: str) -> str:
    """Return the index's sort key of a run that was created at `seconds` since 1970. The newest comes first."""
    return f"{DYNAMO_RUN_TIME}{10**14 - round(seconds * 1000):015d}#{run_id}"


def dynamo_run_count(task: str | None) -> str:
    """Return the sort key of the number of a task's runs in the index, or for None the prefix of all such keys."""
    return "COUNT#" if task is None else f"COUNT#{task}#"


def dynamo_round(run_id: str, round_number: int) -> str:
    """Return the partition of a round's seal."""
    return f"RUN#{run_id}#ROUND#{round_number:05d}"


def dynamo_client(run_id: str, client: str) -> str:
    """Return the partition of one client's rows in a run. IAM can restrict access by partition, not by sort key."""
    return f"RUN#{run_id}#CLIENT#{client}"


def dynamo_receipt(round_number: int) -> str:
    """Return the sort key of a client's receipt for a round, in the partition `dynamo_client`."""
    return f"ROUND#{round_number:05d}#RECEIPT"


def dynamo_refusal(round_number: int) -> str:
    """Return the sort key of the row that says why a client's update of a round was refused."""
    return f"ROUND#{round_number:05d}#REFUSAL"


def dynamo_open(task: str) -> str:
    """Return the partition of a task's rounds that devices may join; the sort key is the run's id."""
    return f"OPEN#{task}"


#: The partition of a sample of the clients that poll the API, from which the API estimates their number.
DYNAMO_POLLERS: Final = "POLLERS"


def dynamo_poller(until: int, name: str) -> str:
    """Return the sort key of a sampled client that counts `until` a time in seconds since 1970, in that order."""
    return f"{until:012d}#{name}"


def dynamo_round_secrets(task: str, run_id: str) -> str:
    """Return the partition of the secrets from which the ids of a run's tickets are derived.

    The sort key is `OpenRound.place`: the round's number, plus a half for the evaluation of its model.
    """
    return f"{dynamo_open(task)}#{run_id}"


def dynamo_tickets(run_id: str, round_number: int) -> str:
    """Return the partition of a round's tickets; the sort key is the ticket's id, or from `site_ticket`."""
    return f"TICKETS#{run_id}#{round_number:05d}"


def dynamo_private_rounds(task: str) -> str:
    """Return the partition of the row that records the private rounds of a task's busiest devices.

    It begins like the partition of the check-ins, so that the IAM grants for those include it.
    """
    return f"{dynamo_check_ins(task)}#PRIVATE"


def dynamo_check_ins(task: str) -> str:
    """Return the partition of the devices and browsers that ask for work; the sort key is the client's id."""
    return f"CHECK-INS#{task}"


def dynamo_reporters(task: str) -> str:
    """Return the partition of the devices that report on a task; the sort key is the device's id."""
    return f"REPORTERS#{task}"


#: The partition of the summaries of large fleets.
DYNAMO_FLEET_SUMMARIES: Final = "REPORTERS-PROGRESS"


def dynamo_fleet_summary(task: str) -> tuple[str, str]:
    """Return the key of a large fleet's summary."""
    return DYNAMO_FLEET_SUMMARIES, f"SUMMARY#{task}"


#: The partition of sites; the sort key is the site's name.
DYNAMO_SITES: Final = "SITES"


def site_ticket(site: str) -> str:
    """Return the sort key of a site's receipt among a round's tickets. No ticket of a device has a slash."""
    return f"site/{site}"


def dynamo_site_work(site: str) -> str:
    """Return the partition of a site's latest work in each run; the sort key is the run's id."""
    return f"SITE-WORK#{site}"


def dynamo_person(person: str) -> str:
    """Return the partition of the browsers that a person has added recently."""
    return f"PERSON#{person}"


def dynamo_model(task: str) -> str:
    """Return the partition of the numbers that a task's versions have taken."""
    return f"MODEL#{task}"


def dynamo_feedback(task: str) -> str:
    """Return the partition of a task's feedback, the images that reviewers correct; the sort key is its id."""
    return f"FEEDBACK#{task}"


#: The item in the mask keeper's own table with its encrypted private key.
KEEPER_KEY: Final = ("KEY", "P-256")


def keeper_round(nonce: str, run_id: str, round_number: int) -> tuple[str, str]:
    """Return the whole key of the mask keeper's row that records the clients for which it has answered a round.

    `nonce` distinguishes the run from others with the same id.
    """
    return f"RUN#{run_id}#{nonce}", f"ROUND#{round_number:05d}"


#: The partition of the enrolled devices; the sort key is the device's id.
DYNAMO_DEVICES: Final = "DEVICES"
#: The indexes of the devices by their name, and by that of their fleet; the sort key is from `dynamo_device_name`.
DYNAMO_DEVICE_NAMES: Final = "DEVICE-NAMES"
DYNAMO_FLEET_MEMBERS: Final = "FLEET-MEMBERS"
# The partition of enrolment codes; the sort key is the code's SHA-256.
DYNAMO_ENROLMENTS: Final = "ENROLMENTS"
#: The partition of the audit trail of changes through the API, newest first.
DYNAMO_CHANGES: Final = "CHANGES"
#: The partition of the API's answers to requests with an `Idempotency-Key`; the sort key is a digest of caller and key.
DYNAMO_ACTIONS: Final = "ACTIONS"
#: The partition that says which enrolment code of a name is valid; the sort key is from `dynamo_newest_code`.
DYNAMO_NEWEST_CODES: Final = "NEWEST-CODES"
#: The row that a running `edgetrain doctor --deployed` holds as a lock.
DYNAMO_DOCTOR: Final = ("DOCTOR", "LEASE")
#: The partition of the migration's progress; the sort key is a `DeploymentPart`.
DYNAMO_MIGRATION: Final = "MIGRATION"
#: The partition of each task's current roll-out; the sort key is the task.
DYNAMO_ROLLOUTS: Final = "ROLLOUTS"
#: The partition of the devices' latest reports; the sort key is from `dynamo_report`.
DYNAMO_REPORTS: Final = "DEVICE-REPORTS"
#: The counts that have arrived, until WatchFleet adds them to their source's row; the sort key is from `dynamo_counts`.
DYNAMO_COUNTS: Final = "COUNTS"
#: The last judgement of each source of counts; the sort key is from `dynamo_source`.
DYNAMO_SOURCES: Final = "SOURCES"
#: The findings that WatchFleet has announced for each unhealthy device; the sort key is the device's id.
DYNAMO_DEVICE_FINDINGS: Final = "DEVICE-FINDINGS"
#: Two rows of WatchFleet: the other findings that it has announced, and the progress of its pass over all devices.
DYNAMO_WATCH_FLEET: Final = "WATCH-FLEET"
DYNAMO_ANNOUNCED: Final = (DYNAMO_WATCH_FLEET, "ANNOUNCED")
DYNAMO_HEALTH_SWEEP: Final = (DYNAMO_WATCH_FLEET, "SWEEP")
#: These four partitions have, in this order: the versions whose sources wait to be judged together; what an operator
#: should look at; the schedules; and the periods in which a schedule needs a task's devices to be awake. Their sort
#: keys are from `dynamo_task_entry`.
DYNAMO_DUE_JUDGEMENTS: Final = "DUE-JUDGEMENTS"
DYNAMO_ATTENTION: Final = "ATTENTION"
DYNAMO_SCHEDULES: Final = "SCHEDULES"
DYNAMO_APPOINTMENTS: Final = "APPOINTMENTS"
#: What the attempts of each task's schedules have spent; the sort key is the task.
DYNAMO_ATTEMPT_TOTALS: Final = "ATTEMPT-TOTALS"


def dynamo_task_entry(task: str, *names: str | int) -> str:
    """Return the sort key of one of a task's rows in a partition of all tasks."""
    return "#".join(map(str, (task, *names)))


def dynamo_counts(nanoseconds: int, source: str) -> str:
    """Return the sort key of received counts. Rows are in the order of their arrival."""
    return f"{nanoseconds:020d}#{source}"


def dynamo_source(source: str, *task_and_version: str | int) -> str:
    """Return the sort key of a source's last judgement, or the beginning of such keys."""
    return "#".join(map(str, (source, *task_and_version)))


def dynamo_watches(task: str, version: int | str) -> str:
    """Return the partition of a version's counts; the sort key is the source."""
    return f"WATCHES#{task}#{version}"


def dynamo_drift(task: str, version: int | str) -> str:
    """Return the partition of a version's judgements; the sort key is from `dynamo_point`."""
    return f"DRIFT#{task}#{version}"


def dynamo_evaluations(task: str, version: int | str) -> str:
    """Return the partition of a version's evaluations; the sort key is from `dynamo_point`."""
    return f"EVALUATIONS#{task}#{version}"


def dynamo_attempts(task: str) -> str:
    """Return the partition of the ended attempts of a task's schedules; the sort key is from `dynamo_point`."""
    return f"ATTEMPTS#{task}"


def dynamo_point(at: str, name: str) -> str:
    """Return a sort key that orders rows by a time in ISO 8601."""
    return f"{at}#{name}"


def dynamo_device_name(name: str, device: str) -> str:
    """Return a device's sort key among the names. Revoked devices may share their name with another one.

    The index of fleets uses the same form, with the fleet's name. `device` is the device's id.
    """
    return f"{name}#{device}"


def dynamo_newest_code(name: str, *, is_site: bool) -> str:
    """Return a name's sort key among the valid codes. A device and a site may have the same name."""
    return f"{'SITE' if is_site else 'DEVICE'}#{name}"


def dynamo_report(device: str, task: str) -> str:
    """Return the sort key of a device's latest report on a task, in the partition `DYNAMO_REPORTS`."""
    return f"{device}#{task}"


def dynamo_device_states(device: str) -> str:
    """Return the partition of the changes of a device's version and health, newest first."""
    return f"DEVICE-STATES#{device}"


def dynamo_failures(task: str, sequence: int | str) -> str:
    """Return the partition of the devices on which the version of one roll-out failed; the sort key is the device's id.

    `sequence` is the number of the signed order that announces the roll-out to devices.
    """
    return f"ROLLOUT#{task}#{sequence}"


def dynamo_spent(device: str) -> str:
    """Return the partition of the tokens with which a device has changed something: each is valid for one change."""
    return f"SPENT#{device}"
