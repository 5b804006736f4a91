"""The keys in a site's bucket or folder, and in a device's training folder.

In an AWS account, the courier and the worker are granted access by these prefixes
(`edgetrain.deployment.constructs.sites.construct`), so a key's prefix decides which of them can read it. An *attempt*
is the random id of one try at a piece of work.

A site has two parts. The *courier* talks to the operator's API and reads no data. The *worker*, also called the
function that trains, reads the data. The courier hands it each piece of work as an *order*. The *owner* is whoever runs
the site, and a *trainer* is a task's own training code. A site's *peers* are the other sites, with which it shares
masks that cancel in the sum of their updates. A *context* is the hash of everything to which the masks of one piece of
work are bound.
"""

from typing import Final

from edgetrain import keys

#: The site's private key and enrolment. Only the courier reads them.
IDENTITY: Final = "identity/"
#: What the owner changes without a deployment.
CONTROL: Final = "control/"
#: From the courier to the function that trains, and back.
INBOX = "inbox/"
OUTBOX = "outbox/"
#: Write-once records of all events; and sentences that may quote the data, which only the owner reads.
AUDIT = "audit/"
NOTES = "notes/"
# One empty object for each time that the operator has woken the site, to enforce `wakes_per_day`.
WAKES: Final = "wakes/"
#: On a device or a server: the folder with a running trainer's copy of its files.
RUNNING: Final = "running"
#: Prefixes whose objects are of no use once a round is over.
TEMPORARY: Final = (INBOX, OUTBOX, WAKES)

KEY_FILE: Final = f"{IDENTITY}key.pem"
# The private key from which the site derives the masks that it shares with its peers.
PEER_KEY_FILE: Final = f"{IDENTITY}peer.key"
ENROLMENT: Final = f"{IDENTITY}site.json"
# The requirements for runs that the site has last sent to the operator.
DECLARATION: Final = f"{IDENTITY}declared.json"
#: Decides the order of the examples. Only the part that trains reads it.
ORDER_SECRET: Final = f"{keys.STATES_PREFIX}order.secret"
#: What the site has described of its tables. Only the part that trains reads it.
DESCRIPTIONS: Final = f"{keys.STATES_PREFIX}descriptions.record/"
#: On a server: the attempts that the worker has got, and that the audit log may lack.
UNSETTLED: Final = f"{INBOX}unsettled/"
PARTS: Final = f"{INBOX}parts/"
APPROVALS: Final = f"{CONTROL}programs/"
PAUSED: Final = f"{CONTROL}paused"
#: On a server: the SHA-256 of the policy with which the owner has last joined again. A running site then adopts it.
JOINED_POLICY: Final = f"{CONTROL}policy"
#: Records and wake-ups are named by this number minus their own, so that a listing begins with the newest.
LAST_NUMBER: Final = 10**12 - 1


def approval(task: str, program: str) -> str:
    """Return the key whose object says that the owner has approved a program."""
    return f"{APPROVALS}{task}/{program}"


def sides(task: str) -> str:
    """Return the prefix of the record of a task's trained and held-out examples. Only the part that trains reads it."""
    return f"{keys.STATES_PREFIX}{task}.sides/"


def sides_begun(task: str) -> str:
    """Return the key of a mark: that record was begun, so it is lost if it is missing."""
    return f"{keys.STATES_PREFIX}{task}.begun"


def shown_groups(task: str) -> str:
    """Return the prefix of the record of the test examples' groups whose results have left. The worker keeps it."""
    return f"{keys.STATES_PREFIX}{task}.groups/"


def unrecorded_training(task: str) -> str:
    """Return the key of what the audit log said about a task's training when that record began."""
    return f"{IDENTITY}unrecorded/{task}.json"


def order(attempt: str) -> str:
    """Return the key of the work for the function that trains."""
    return f"{INBOX}{attempt}"


def copied(day: str, sha256: str) -> str:
    """Return the key of a file from the operator.

    Each day has its own copy, so that none expires while it is in use.
    """
    return f"{INBOX}{day}/{sha256}"


def trainer_files(day: str) -> str:
    """Return the prefix of the files that trainers name, and that were copied on a day. Their SHA-256 follows it."""
    return f"{INBOX}{day}/files/"


def parts(sha256: str) -> str:
    """Return the prefix of what has arrived of a large file."""
    return f"{PARTS}{sha256}/"


def output(name: str) -> str:
    """Return the key of a result, or of an attempt's refusal."""
    return f"{OUTBOX}{name}"


def begun(attempt: str) -> str:
    """Return the key of a mark: the attempt has read its files, and has begun work that costs privacy budget."""
    return f"{OUTBOX}{attempt}-begun"


def confirmed(attempt: str) -> str:
    """Return the key at which an attempt names the result to send, if its order already had a stored one."""
    return f"{OUTBOX}{attempt}-result"


def notes(attempt: str) -> str:
    """Return the key of the owner's notes about an attempt."""
    return f"{NOTES}{attempt}.json"


def comparison(attempt: str) -> str:
    """Return the key of the notes that compare a run's model with one of the site's own."""
    return f"{NOTES}{attempt}-alone.json"


def record(number: int) -> str:
    """Return the key of a record of the audit log."""
    return f"{AUDIT}{LAST_NUMBER - number:012d}.json"


def used_masks(context: str) -> str:
    """Return the key that records the one result for which the masks of a context were used.

    It sorts after all records, so a listing of the audit log still begins with the newest record.
    """
    return f"{AUDIT}masks/{context}"


def masked_update(sha256: str) -> str:
    """Return the key that records the context of a masked update, to which a strategy's state belongs."""
    return f"{AUDIT}updates/{sha256}"


def wake(day: str, number: int) -> str:
    """Return the key that counts a wake-up."""
    return f"{WAKES}{day}/{LAST_NUMBER - number:012d}"
