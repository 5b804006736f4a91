"""Run a site on this server, and show its log as it grows."""

import time
from collections.abc import Callable
from pathlib import Path

from edgetrain.clients.device.http import UrllibHttp
from edgetrain.clients.device.starting import alone
from edgetrain.clients.shared import layout
from edgetrain.clients.shared.audit import AuditLog
from edgetrain.clients.site import membership
from edgetrain.clients.site.courier import Courier
from edgetrain.clients.site.serving import keep_working, sweep, work_once
from edgetrain.clients.site.worker import Worker
from edgetrain.common.cores import cores_in_words, limited_to
from edgetrain.contracts import SitePolicy
from edgetrain.models.runtime.trainers.program import load_program
from edgetrain.models.runtime.trainers.thread_limits import libraries_limited_to
from edgetrain.sdk.sites.documents import LogEntry
from edgetrain.sdk.sites.homes import Server
from edgetrain.sdk.sites.log import read_entry
from edgetrain.sdk.sites.pinning import follow_policy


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
    """See `edgetrain.Site.serve`."""
    store = home.store
    log = AuditLog(home.store)
    courier = Courier(store, UrllibHttp(), say=say)
    membership.identity_of(store, policy)
    told = next(log.records()).number
    with home.data() as open_data, alone(home.folder / "lock", f"site {policy.name} runs"):
        say(f"Site {policy.name} works on {cores_in_words(cores, policy.cores)}.")
        worker = Worker(
            store, open_data, load=load_program, limited=libraries_limited_to, running=home.folder / layout.RUNNING
        )
        read_current_policy = follow_policy(policy, file, say)

        def work() -> bool:
            nonlocal told
            with limited_to(cores):
                has_worked = work_once(store, courier, worker, read_current_policy())
            for record in log.read_after(told):
                told = record.number
                tell(read_entry(store, record))
            return has_worked

        if once:
            work()
            sweep(store, time.time())
        else:
            keep_working(work, store, say)
