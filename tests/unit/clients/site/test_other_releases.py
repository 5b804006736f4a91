"""Sites of other releases: deployed ones keep working, and a newer one's records are refused."""

import json

import pytest

from edgetrain.contracts import SiteDeclaration
from edgetrain.errors import DataInvalid
from edgetrain.migrations.folders.sites import FORMAT_KEY
from edgetrain.owners.site.homes import Server
from tests.helpers.devices.release_0_8 import CLIENT, STORED, check_fit, replay
from tests.helpers.fakes.programs import SPEC
from tests.helpers.rounds.federation import put_program

NEWER = b'{"step":99,"position":null,"release":"7.0.0"}'


@pytest.mark.parametrize("release", ["0.1.0", "0.8.0"])
@pytest.mark.parametrize(("spec", "requires"), [(STORED, ["masks"]), (SPEC, ["masks", "task_format_2"])])
def test_a_site_declares_and_can_read_its_work(operator, release, spec, requires):
    put_program(operator.stores, "stored", made=spec)
    north = operator.sites["north"]
    api = north.courier._call(north.policy, lambda api: api)
    operator.begin(rounds=1, secure_aggregation=True)
    assert replay(api, "declaration", release).status == 204
    assert operator.rows.site("north").declared == SiteDeclaration(**CLIENT["requests"]["declaration"]["body"])
    operator.open()
    ticket = replay(api, "site_work", release).body
    check_fit("SiteTicket", ticket)
    training = json.loads(ticket)["training"]
    assert (training["requires"], training["masks"]["version"]) == (requires, 2)


def test_a_newer_sites_store_is_refused_by_its_courier_and_its_owners_commands(operator, tmp_path):
    north = operator.sites["north"]
    north.store.put(FORMAT_KEY, NEWER)
    north.restart()
    with pytest.raises(DataInvalid, match=r"Edgetrain 7\.0\.0 has written the records of site north"):
        north.run()
    Server(north.policy, tmp_path).store.put(FORMAT_KEY, NEWER)
    with pytest.raises(DataInvalid, match=r"install 7\.0\.0 or later"):
        _ = Server(north.policy, tmp_path).store
