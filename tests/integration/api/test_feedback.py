"""Corrections through the deployed API: stored, reviewed once by a permitted user, and read as training data."""

import base64
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from edgetrain.cli.demos.photographs import photograph
from edgetrain.operating.feedback import connect_feedback

TASK = "objects"
BOX = [3, 0.125, 0.25, 0.5, 0.75]


@pytest.fixture
def contributor(authorization):
    return authorization("contributor")


@pytest.fixture
def reviewer(authorization):
    return authorization("reviewer")


@pytest.fixture(scope="module")
def store(api):
    return connect_feedback(api.cloud.connection)


def sent(image, *objects, **more):
    encoded = {"file": base64.b64encode(image).decode()} if isinstance(image, bytes) else {"picture": image}
    return {**encoded, "task": TASK, "version": "1", "objects": list(objects), **more}


def test_from_a_detection_to_what_is_learned_from(api, contributor, reviewer, store):
    image = photograph("chelsea")
    headers = {**api.authorization, "Content-Type": "image/jpeg"}
    detected = api.request("POST", "/detections", data=image, headers=headers).headers
    correction = sent(detected["X-Picture-Id"], BOX, version=detected["X-Model-Version"])
    reply = api.request("POST", "/feedback", json=correction, headers=contributor)
    assert (reply.status_code, reply.json()["status"]) == (200, "PENDING")
    path = f"/feedback/{TASK}/{reply.json()['id']}"
    listed = api.request("GET", f"/feedback/{TASK}", headers=reviewer).json()["feedback"]
    assert reply.json()["id"] in [item["id"] for item in listed]
    shown = api.request("GET", path, headers=reviewer).json()
    assert (shown["labels"][3], shown["feedback"]["objects"]) == ("Person", [BOX])
    decided = api.request("POST", f"{path}/review", json={"decision": "accept"}, headers=reviewer)
    assert decided.json()["status"] == "ACCEPTED"
    (row,) = (accepted for accepted in store.accepted(TASK) if accepted.id == reply.json()["id"])
    assert store.image(row) == image
    assert (row.objects, row.source) == ((tuple(BOX),), "person")


@pytest.mark.essential
def test_the_address_of_an_image_needs_no_token(api, contributor, reviewer):
    image = photograph("astronaut")
    kept = api.request("POST", "/feedback", json=sent(image, BOX), headers=contributor).json()
    url = api.request("GET", f"/feedback/{TASK}/{kept['id']}", headers=reviewer).json()["url"]
    assert requests.get(url, timeout=60).content == image


def test_twenty_at_once_are_one(api, contributor, store):
    """Concurrent or repeated requests with the same content create a single row."""
    correction = sent(photograph("coffee"), BOX)
    with ThreadPoolExecutor(8) as pool:
        replies = list(
            pool.map(lambda _: api.request("POST", "/feedback", json=correction, headers=contributor), range(20))
        )
    response = {(reply.status_code, reply.json().get("id")) for reply in replies if reply.status_code != 429}
    assert len(response) == 1
    ((status, feedback_id),) = response
    assert status == 200
    assert [row.id for row in store.rows(TASK)].count(feedback_id) == 1


def test_of_concurrent_decisions_one_counts(api, contributor, reviewer, store):
    kept = api.request("POST", "/feedback", json=sent(photograph("coffee")), headers=contributor).json()
    path = f"/feedback/{TASK}/{kept['id']}/review"

    def decide(number):
        decision = "accept" if number % 2 else "reject"
        return decision, api.request("POST", path, json={"decision": decision}, headers=reviewer).status_code

    with ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(decide, range(16)))
    stands = "accept" if store.get(TASK, kept["id"]).status == "ACCEPTED" else "reject"
    assert {(decision, status) for decision, status in answers} == {
        (decision, 200 if decision == stands else 409) for decision in ("accept", "reject")
    }
