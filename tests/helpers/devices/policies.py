"""A device with a policy."""

from edgetrain.owners.site.device_policy import terms_of_policy
from edgetrain.sdk.sites.owner import open_site
from tests.helpers.devices.machines import Client
from tests.helpers.owners import PROGRAM

ALLOWING = f'[tasks.toy]\ndata = "data"\nprograms = ["{PROGRAM}"]\nmin_examples = 9\n'


def guarded(client: Client, text: str):
    (client.folder / "site.toml").write_text(text)
    data, terms = terms_of_policy(client.folder / "site.toml", "toy", None)
    assert data == client.folder / "data"
    return client.start(terms), open_site(client.folder / "site.toml", progress=False)
