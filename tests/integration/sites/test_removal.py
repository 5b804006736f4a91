"""An operator removes a site: its spare invitation is cancelled, and its round does not wait for it."""

import pytest

from edgetrain import Deployment
from edgetrain.clients.device.api import DeviceApi
from edgetrain.clients.device.enrolling import enrol_key
from edgetrain.clients.device.http import UrllibHttp
from edgetrain.common.p256 import new_key
from edgetrain.common.reporter import SILENT
from edgetrain.contracts import Invitation
from edgetrain.errors import ApiRefused, QuorumNotReached, SiteInvalid
from localcloud.tests.helpers.waiting import LONG_PAUSE, eventually
from tests.helpers.cloud.player import TASK, Player
from tests.helpers.cloud.session import DeployedApi


def join(invitation: Invitation) -> DeviceApi:
    key = new_key()
    http = UrllibHttp()
    return DeviceApi(enrol_key(http, invitation.api, invitation.code, key), key, http)


def test_a_removed_site_holds_no_round_and_cannot_come_back(api: DeployedApi) -> None:
    Player.with_program(api.cloud).data(clients=2, seed=1)
    operator = Deployment(lambda: api.cloud.connection, SILENT)
    name = "removed"
    lost = operator.sites.invite(name, task=TASK, server=True)
    site = join(operator.sites.invite(name, task=TASK, server=True))
    run = operator.federate(TASK, run_id="without-its-site", rounds=1, sites=[name])
    eventually(lambda: site.site_work(run.run_id), "the run has work for the site", pause=LONG_PAUSE)
    operator.sites.remove(name)
    with pytest.raises(QuorumNotReached, match=rf"{name} \(SiteUnreachable: .* was removed"):
        run.wait()

    unused = operator.sites.invite("never-joined", task=TASK, server=True)
    operator.sites.remove("never-joined")
    for invitation in (lost, unused):
        with pytest.raises(ApiRefused, match="was cancelled"):
            join(invitation)
    with pytest.raises(SiteInvalid, match="no site is named"):
        operator.sites.remove("never-joined")
