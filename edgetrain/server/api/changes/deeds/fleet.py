"""The words for changes of devices, fleets and sites."""

from collections.abc import Callable
from functools import partial
from typing import Final

from edgetrain import limits
from edgetrain.common.text.figures import counted
from edgetrain.server.api.changes.words import Deed, Known, count_devices, join, name


def _invite_device(known: Known) -> Deed:
    facts = known.facts
    if facts.count is None:
        target = name("device", facts.name)
    else:
        target = name("fleet", facts.name) + count_devices(facts.count)
    outcome = ", and cancelled its earlier code" if facts.cancelled_codes else ""
    return Deed("create", "created", f"a code for {target}", outcome)


def _invite_site(known: Known) -> Deed:
    tasks = f" to {join(known.facts.tasks)}" if known.facts.tasks else ""
    return Deed("invite", "invited", name("site", known.facts.name) + tasks)


def _enrol(known: Known) -> Deed:
    # Sites enrol by the same route, but have no name among the devices.
    return Deed("enrol", "enrolled", known.device if known.device_name else known.facts.name or "a client")


def _rename(known: Known) -> Deed:
    facts = known.facts
    # The present name may be the new one.
    other_name = None if known.device_name == facts.name else known.device_name
    old = facts.previous_name or other_name or facts.device
    return Deed("rename", "renamed", name("device", old) + ("" if facts.name is None else f" to {facts.name}"))


def _resume_device(known: Known) -> Deed:
    target = known.device if known.facts.client is None else name("client", known.facts.client)
    return Deed("lift", "lifted", f"the suspension of {target}")


def _revoke_device(known: Known) -> Deed:
    facts = known.facts
    if facts.is_only_code:
        return Deed("cancel", "cancelled", f"the unused code of {facts.name}")
    outcome = f", and cancelled the code of {join(facts.cancelled_codes)}" if facts.cancelled_codes else ""
    return Deed("revoke", "revoked", known.device, outcome)


def _change_fleet(verb: str, past: str, lead: str, known: Known) -> Deed:
    facts = known.facts
    fleet = name("fleet", facts.fleet)
    if facts.is_continued:
        return Deed(verb, past, f"{lead}further devices of {fleet}", count_devices(facts.devices))
    code = ", and cancelled its code" if facts.cancelled_codes else ""
    return Deed(verb, past, lead + fleet, count_devices(facts.devices) + code)


def _revoke_site(known: Known) -> Deed:
    if known.facts.is_only_code:
        return Deed("cancel", "cancelled", f"the invitation of {known.site}")
    return Deed("revoke", "revoked", known.site)


def _suspend_client(known: Known) -> Deed:
    facts = known.facts
    client = known.device
    if facts.site is not None:
        client = known.site
    elif facts.browser is not None:
        client = name("browser", facts.browser)
    run = "" if facts.run is None else f", the last in {known.run}"
    outcome = f", because {counted(limits.REFUSED_IN_ROW, 'update')} in a row were refused{run}"
    return Deed("suspend", "suspended", f"{client} from training {known.task}", outcome)


DEEDS: Final[dict[str, Callable[[Known], Deed]]] = {
    "InviteDevice": _invite_device,
    "EnrolDevice": _enrol,
    "RenameDevice": _rename,
    "SuspendDevice": lambda known: Deed("suspend", "suspended", known.device),
    "ResumeDevice": _resume_device,
    "RevokeDevice": _revoke_device,
    "SuspendFleet": partial(_change_fleet, "suspend", "suspended", ""),
    "ResumeFleet": partial(_change_fleet, "lift", "lifted", "the suspension of "),
    "RevokeFleet": partial(_change_fleet, "revoke", "revoked", ""),
    "InviteSite": _invite_site,
    "SuspendSite": lambda known: Deed("suspend", "suspended", known.site),
    "ResumeSite": lambda known: Deed("lift", "lifted", f"the suspension of {known.site}"),
    "RevokeSite": _revoke_site,
    "RemoveSite": lambda _: Deed("leave", "left", "the federation"),
    "SuspendClient": _suspend_client,
}
