"""Play a client of release 0.8.

`release_0_8.json` has requests that its `DeviceApi` has sent, and the schemas of its contracts.
"""

import json
from pathlib import Path

from jsonschema import Draft202012Validator

from edgetrain.clients.device.api import DeviceApi
from edgetrain.common.http import Reply
from tests.helpers.fakes.programs import SPEC

CLIENT = json.loads(Path(__file__).with_name("release_0_8.json").read_text())
STORED = SPEC.model_copy(update={"format": 1})


def check_fit(contract: str, text: str | bytes) -> None:
    Draft202012Validator({"$ref": f"#/$defs/{contract}", "$defs": CLIENT["$defs"]}).validate(json.loads(text))


def replay(api: DeviceApi, name: str, release: str = "0.8.0") -> Reply:
    """Send one of 0.8's requests with a valid token, as a client of this release."""
    sent = CLIENT["requests"][name]
    token = api._token(fresh=sent["method"] != "GET")
    headers = sent["headers"] | {"Authorization": f"Bearer {token}", "User-Agent": f"edgetrain/{release}"}
    body = sent["body"] and json.dumps(sent["body"]).encode()
    return api._http.request(sent["method"], api._identity.api + sent["path"], headers, body)
