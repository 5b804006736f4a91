"""Write the Postman collection from the published OpenAPI document.

npm's `openapi-to-postmanv2` converts the document. This program adds stable ids, one bearer token for all requests
(`{{token}}`, from `edgetrain token NAME`), and tests of each answer, which `newman` runs. It leaves out the routes of
devices, whose tokens are signed by the device's own key, and those of rounds, whose tickets are for one client and one
use. It also leaves out those of operators: a run of the whole collection should not roll out a version or revoke a key.
Those for large files need the user's own file.
"""

import json
import subprocess
import tempfile
import uuid
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote

from edgetrain.common.application.node import node_environment

DOCS: Final = Path(__file__).parents[1] / "docs"
OPENAPI: Final = DOCS / "openapi.json"
COLLECTION: Final = DOCS / "postman_collection.json"
PROGRAM: Final = DOCS.parent / "node_modules" / "openapi-to-postmanv2" / "bin" / "openapi2postmanv2.js"
OPTIONS: Final = {
    "parametersResolution": "Example",
    "folderStrategy": "Tags",
    "includeAuthInfoInExample": False,
    "alwaysInheritAuthentication": True,
    "enableOptionalParameters": False,
}
#: The converter invents missing examples: with this seed, always the same ones.
SEEDED: Final = "data:text/javascript," + quote("let s=1;Math.random=()=>(s=(s*16807)%2147483647)/2147483647")
#: The folder of a tag is called like the tag.
LEFT_OUT: Final = ("files", "devices", "rounds", "releases", "fleet")
#: Names of the members that hold an id.
IDS: Final = ("id", "_postman_id")
NAMESPACE: Final = uuid.uuid5(uuid.NAMESPACE_URL, "edgetrain/postman")
#: Runs after each request.
TEST: Final = """\
pm.test("the service has no fault", () => pm.expect(pm.response.code).to.be.below(500));
pm.test("the answer is JSON", () => pm.expect(pm.response.headers.get("Content-Type")).to.match(/^application\\/json/));
pm.test("the request is one that the API takes", () => pm.expect(pm.response.code).to.be.below(400));"""
#: Runs after `POST /runs`. A run has details and a report only when the state machine has begun it,
#: and the collection asks for both.
WAIT_FOR_RUN: Final = """\
const details = {
  url: pm.variables.replaceIn(`{{baseUrl}}/runs/${pm.response.json().run_id}/details`),
  header: { Authorization: pm.variables.replaceIn("Bearer {{token}}") },
};
function waitForRun(tries) {
  pm.sendRequest(details, (error, answer) => {
    if (answer?.code === 404 && tries > 1) setTimeout(() => waitForRun(tries - 1), 1000);
    else pm.test("the run has begun", () => pm.expect(error ?? answer.code).to.equal(200));
  });
}
if (pm.response.code < 400) waitForRun(60);"""


def write() -> None:
    """Write the collection."""
    COLLECTION.write_text(collection(OPENAPI), encoding="utf-8")


def collection(openapi: Path) -> str:
    """Return the collection of an OpenAPI document as the text of its file.

    Raises:
        NodeMissing: there is no Node.js.
        RuntimeError: the converter refuses the document; the message is its own.
    """
    made = _converted(openapi)
    made["item"] = [folder for folder in made["item"] if folder["name"] not in LEFT_OUT]
    made["auth"] = {"type": "bearer", "bearer": [{"type": "string", "key": "token", "value": "{{token}}"}]}
    _add_test(made, TEST)
    items = (item for folder in made["item"] for item in folder["item"])
    by_route = {(item["request"]["method"], *item["request"]["url"]["path"]): item for item in items}
    _add_test(by_route["POST", "runs"], WAIT_FOR_RUN)
    return json.dumps(_with_steady_ids(made, ()), indent=2, ensure_ascii=False) + "\n"


def _add_test(item: dict[str, Any], source: str) -> None:
    item["event"] = [{"listen": "test", "script": {"type": "text/javascript", "exec": source.splitlines()}}]


def _converted(openapi: Path) -> dict[str, Any]:
    environment = node_environment()
    with tempfile.TemporaryDirectory() as scratch:
        options = Path(scratch, "options.json")
        written = Path(scratch, "collection.json")
        options.write_text(json.dumps(OPTIONS))
        command = ["node", "--import", SEEDED, str(PROGRAM), "-s", str(openapi), "-o", str(written), "-c", str(options)]
        ended = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
        if not written.exists():
            raise RuntimeError(f"{PROGRAM.name} wrote no collection of {openapi}: {ended.stdout} {ended.stderr}")
        converted: dict[str, Any] = json.loads(written.read_text(encoding="utf-8"))
    return converted


def _with_steady_ids(value: Any, place: tuple[str, ...]) -> Any:
    """Return `value` with ids that depend only on their position, and without each example's copy of its request."""
    if isinstance(value, list):
        return [_with_steady_ids(item, (*place, _name_of(item, index))) for index, item in enumerate(value)]
    if not isinstance(value, dict):
        return value
    kept = {key: member for key, member in value.items() if key != "originalRequest"}
    return {
        key: str(uuid.uuid5(NAMESPACE, "/".join(place)))
        if key in IDS and isinstance(member, str)
        else _with_steady_ids(member, (*place, key))
        for key, member in kept.items()
    }


def _name_of(value: Any, index: int) -> str:
    named = value.get("name") if isinstance(value, dict) else None
    return f"{index} {named}" if isinstance(named, str) else str(index)
