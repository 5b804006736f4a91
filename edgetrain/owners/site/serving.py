"""Run a site on this server, and show its log as it grows.

A *site* is an organisation that trains on its own data for an operator's runs, within its owner's *policy*. The
`Courier` talks to the operator's API and reads no data. The `Worker` trains, and exchanges work and results with the
courier through the site's store. The log is the audit log of what the site has done and sent.
"""

import time
from collections.abc import Callable
from pathlib import Path

from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.device.starting import alone
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.shared.held_budgets import explain_unconfirmed
from edgetrain.clients.site import membership
from edgetrain.clients.site.courier import Courier
from edgetrain.clients.site.serving import keep_working, sweep, work_once
from edgetrain.clients.site.worker import Worker
from edgetrain.common.cores import cores_in_words, limited_to
from edgetrain.contracts import SitePolicy
from edgetrain.documents.sites import LogEntry
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.models.runtime.trainers.thread_limits import libraries_limited_to
from edgetrain.owners.site.homes import Server
from edgetrain.owners.site.log import read_entry
from edgetrain.owners.site.pinning import follow_policy


def serve(
    home: Server,
    policy: SitePolicy,
    file: Path,
    *,
    once: bool,
    cores: int | None,
    tell: Callable[[LogEntry], None],
    say: Callable[[str], None],
) -> None:
    """Fetch and do the site's work, for `edgetrain.Site.serve`.

    Args:
        home: The site's folder on this server, with its store and its data.
        policy: The owner's rules at the start.
        file: The policy's file. Changes of two settings apply without a restart: the peers, which are the other
            sites with their public keys, and the shares, which say what may leave in addition to updates.
            Other changes apply after `Site.join`.
        once: Look for work only once, and return.
        cores: The limit on the processor cores that the work uses, if any.
        tell: Gets each new entry of the site's log.
        say: Gets all other messages.
    """
    store = home.store
    log = AuditLog(home.store)
    courier = Courier(store, UrllibHttp(), say=say)
    # This only checks: it raises `SiteInvalid` unless the site has joined under the policy's name.
    membership.identity_of(store, policy)
    # The number of the log's newest record. Only later ones are shown.
    told = next((record.number for record in log.records()), 0)
    # `alone` takes a file lock, so a second process cannot serve the same site.
    with home.data() as open_data, alone(home.folder / "lock", f"site {policy.name} runs"):
        say(f"Site {policy.name} works on {cores_in_words(cores, policy.cores)}.")
        if (why := explain_unconfirmed(policy, log.spent())) is not None:
            say(f"Warning: {why}.")
        worker = Worker(
            store, open_data, load=load_program, limited=libraries_limited_to, running=home.folder / layout.RUNNING
        )

        def has_joined_with(written: SitePolicy) -> bool:
            key = layout.JOINED_POLICY
            return store.find(key) is not None and store.get(key) == written.sha256.encode()

        read_current_policy = follow_policy(policy, file, say, has_joined_with)

        def work() -> bool:
            """Ask for work once, do it, and show the new log entries. Return whether there was work."""
            nonlocal told
            with limited_to(cores):
                has_worked = work_once(store, courier, worker, read_current_policy())
            for record in log.read_after(told):
                told = record.number
                tell(read_entry(store, record))
            return has_worked

        if once:
            work()
            # Delete the temporary files of earlier work.
            sweep(store, time.time())
        else:
            keep_working(work, store, say)
