"""Whatever the service returns stays text in the console.

The responses are replaced, because the service refuses such names.
"""

from typing import Any
from urllib.parse import parse_qs, quote, urlsplit

from playwright.sync_api import Page, Route, expect

from tests.helpers.browser.site import Open, Site

#: Markup, a script's URL, parts of a path and a query, and a word that is wider than any screen.
NAME = """javascript:"'><img src=x id=injected onerror=alert(1)></td>&amp;/../?a=b#c""" + "W" * 80
TIME = "2026-01-02T03:04:05+00:00"
METRIC = {"name": NAME, "title": NAME, "is_share": True, "is_error": False}
RUN = {
    **dict.fromkeys(("run_id", "task", "error", "strategy"), NAME),
    "number": 7,
    "status": "FAILED",
    "rounds_done": 1,
    "rounds": 2,
    "started_at": TIME,
    "is_masked": True,
    "privacy": {"unit": "client", "epsilon": 1, "delta": 1e-5},
    "result": {"shown": METRIC, "value": 0.5},
}
ROUND = {
    "round": 1,
    "updates": {"lambda": 1},
    "metrics": {NAME: 0.5},
    "shown": METRIC,
    "spread": {},
    "seconds": 1,
    "refused": [{"reason": NAME, "about": NAME, "count": 1}],
}
VERSION = {
    "version": 1,
    "created_at": TIME,
    "files": [{"name": name, "sha256": NAME, "size": 1} for name in (NAME, "model.tflite")],
    "metrics": {NAME: 1},
    "shown": METRIC,
    "lineage": {"run_id": NAME, NAME: NAME},
}
DEVICE = {
    "device": NAME,
    "name": NAME,
    "fleet": NAME,
    "state": "enrolled",
    "enrolled_at": TIME,
    "software": NAME,
    "models": [
        {
            "task": NAME,
            "failure": {"version": 1, "sequence": 1, "reason": NAME},
            "health": "unhealthy",
            "reasons": [NAME],
            "pictures": 0,
            "errors": 0,
            "queued": 0,
            "reported_at": TIME,
        }
    ],
    "training": [{"task": NAME, "examples": 1, "seen_at": TIME, "counted": 1, "refused": 1, "reason": NAME}],
}
SITE = {
    "name": NAME,
    "state": "joined",
    "joined_at": TIME,
    "software": NAME,
    "tasks": [NAME],
    "refusals": [{"run_id": NAME, "round": 1, "at": TIME, "reason": NAME}],
}
CHANGE = {
    **dict.fromkeys(("id", "who", "action", "error", "task", "sentence"), NAME),
    "at": TIME,
    "kind": "person",
    "details": {NAME: NAME},
    "subjects": [{"kind": kind, "id": NAME, "name": NAME} for kind in ("task", "run", "device")],
    "result": "refused",
}
TRAINING = {
    **dict.fromkeys(("training_id", "task", "why"), NAME),
    "number": 2,
    "status": "FAILED",
    "started_at": TIME,
    "input": {NAME: NAME},
    "result": RUN["result"],
    "history": [{f"train_{NAME}": 1}],
}
RANKING = {
    **dict.fromkeys(("clients", "p10", "p50", "p90"), 2),
    **dict.fromkeys(("metric", "title"), NAME),
    "is_share": False,
    "weakest": [{"client": NAME, "examples": 1, "value": 2}],
}
ASSESSMENT = {
    **{name: {} for name in ("scores", "baseline", "intervals", "classes", "confusion", "numbers")},
    "metric": NAME,
    "examples": 2,
    "by_client": RANKING,
    "plotted": {NAME: {"truths": [0, 9e6], "answers": [1, 2]}},
    "naive": {name: {"mean_absolute_error": 1} for name in (NAME, "the last value")},
    "timeline": {"truths": [0, 9e6], "answers": [1, 2], "times": [0, 7], "unit": "days", "client": NAME},
}
COUNTS = {
    **dict.fromkeys(
        ("examples", "test_examples", "test_only_clients", "smallest", "median", "largest", "class_count"), 1
    ),
    **{name: [NAME] for name in ("classes", "caveats")},
    "counts_objects": False,
    "by_class": [1],
    "clients": [{"client": NAME, "examples": 1, "test_examples": 1, "class_count": 1, "by_class": [1]}],
}
FINDING = {"at": TIME, "version": 1, "is_alarming": True, "summary": NAME}
EVALUATION = {
    **FINDING,
    **dict.fromkeys(("run_id", "metric", "title"), NAME),
    "is_share": False,
    "tested_by": "sites",
    "examples": 1,
    "value": 1,
}
SCHEDULED = {"task": NAME, "architecture": "federated", "input": {NAME: NAME}}
TERMS = {"every_seconds": 86_400, "next_at": TIME, "monthly_dollars": 5}
SCHEDULE = {
    "schedule": {**SCHEDULED, "purpose": "retrain", "set_at": TIME, **TERMS},
    "month_dollars": 0,
    "epsilon": 0,
    "attempts": [{**SCHEDULED, "id": NAME, "due_at": TIME, "phase": "training", "why": NAME}],
}
ABOUT = {"subject": {"kind": "device", "name": NAME, "id": NAME}, "sentence": NAME}
STATE = {
    **dict.fromkeys(("task", "title"), NAME),
    "condition": "needs_attention",
    "newest": {"version": 1, "created_at": TIME, "result": RUN["result"]},
    "clients": {"imported": 0, "devices": 0, "sites": [NAME], "are_devices_suspended": False},
    "running": [{**dict.fromkeys(("id", "name", "sentence"), NAME), "kind": "training", "started_at": TIME}],
    "latest_run": RUN,
    "schedules": [SCHEDULE],
    "needs": [{**ABOUT, "code": "device_unhealthy", "is_urgent": True, "since": TIME}],
    "next_step": {**ABOUT, "code": "solve_problem", "title": NAME},
    "gaps": [],
}
DEFAULTS = {"rounds": 1, "seed": 0, "client": {}}
PART = quote(NAME, safe="'()")
ANSWERS: dict[str, Any] = {
    "/runs": {"runs": [RUN]},
    f"/runs/{PART}": {
        "run": RUN,
        "rounds": [ROUND],
        "after": 1,
        "more": False,
        "beside": [{"run": {**RUN, "run_id": "other"}, "rounds": [], "after": 0, "more": False}],
        "differences": [{"setting": NAME, "values": {NAME: NAME}}],
    },
    f"/runs/{PART}/details": {
        "run_id": NAME,
        "task": NAME,
        "title": NAME,
        "input": {"sites": [NAME], NAME: NAME},
        "client": {},
        "site_count": 1,
        "verdict": {"is_poor": False, "summary": NAME, "remarks": [], "caveats": [], "assessment": ASSESSMENT},
    },
    "/plans/options": {
        "tasks": [
            {"task": NAME, "title": NAME, "clients": 0, "has_trainer": False, "sites": [NAME], "defaults": DEFAULTS}
        ],
        "like": {"task": NAME, "rounds": 1, "sites": [NAME], NAME: NAME},
        "strategies": [NAME],
        "data": {"stored_at": TIME, "is_changed": False, "is_private": False, "counts": COUNTS},
    },
    "/trainings": {"trainings": [TRAINING]},
    "/plans": {"refusal": NAME},
    "/models": {"models": [{"task": NAME, "versions": 1, "newest": 1, "is_detector": True}], "can_roll_out": True},
    f"/models/{PART}/versions": {"task": NAME, "versions": [VERSION]},
    "/state": {
        "tasks": [STATE],
        "can_roll_out": True,
        "has_endpoints": True,
        "gaps": [],
        "runs": [{"run_id": NAME, "number": 1, "started_at": TIME}],
        "monitoring": {"has_reference": True, "summary": NAME, "drift": [], "evaluations": [EVALUATION]},
    },
    "/devices": {"devices": [DEVICE], "next": NAME, "is_complete": True},
    "/sites": {"sites": [SITE]},
    "/changes": {"changes": [CHANGE]},
}


def answer(route: Route) -> None:
    url = urlsplit(route.request.url)
    is_second_page = parse_qs(url.query).get("next") == [NAME]
    last = {"devices": [{**DEVICE, "name": "last"}], "is_complete": True}
    route.fulfill(json=last if is_second_page else ANSWERS[url.path.removeprefix("/api")])


def stays_text(tab: Page, part: str) -> None:
    """Wait until a part of the page shows the name, and check the page on a phone and on a desktop."""
    expect(tab.locator(part).first).to_contain_text(NAME)
    assert tab.locator("#injected, a[href^='javascript' i]").count() == 0
    for width in (320, 1024):
        tab.set_viewport_size({"width": width, "height": 700})
        assert tab.evaluate("() => document.documentElement.scrollWidth") <= width, part


def test_names_stay_text_in_every_view(site: Site, see: Open) -> None:
    tab = see(person=site.operator).page
    tab.get_by_role("button", name="Use the camera").wait_for()
    tab.route(lambda url: urlsplit(url).path.removeprefix("/api") in ANSWERS, answer)
    tab.goto(f"{site.url}/#runs")
    stays_text(tab, "#compared")
    tab.get_by_role("table").get_by_role("link").click()
    stays_text(tab, ".facts")
    stays_text(tab, "#run-verdict:has(.answers circle) tbody")
    stays_text(tab, "#run-verdict figure:has(polyline) figcaption")
    stays_text(tab, ".own-id")
    for link, part in {
        f"compare/{PART},other": "#differences td",
        "data": "#at-task:has(table[aria-label=Devices]) table[aria-label=Clients] tbody",
        "new-run": "#estimate",
        f"new-run/{PART}": "fieldset.fields > .tick:has-text(': ')",
        "trainings": "table[aria-label='Central trainings'] tbody",
        f"trainings/{PART}": "#training-status",
        "sites": "#at-sites td[data-title=Software]",
        "changes": "#at-changes td[data-title=What]",
        "models": "#at-task .card:has(td[data-title=Result])",
    }.items():
        tab.goto(f"{site.url}/#{link}")
        stays_text(tab, part)
    stays_text(tab, "td[data-title=Reason]")
    for button in ("Download", "Roll out"):
        tab.get_by_role("button", name=button).click()
        stays_text(tab, "dialog[open]")
        tab.keyboard.press("Escape")
    tab.get_by_role("button", name="Details").click()
    stays_text(tab, "#at-task:has(.facts)")
    tab.get_by_text("Evaluations (1)").click()
    stays_text(tab, "td[data-title=Finding]")
    tab.goto(f"{site.url}/#overview")
    stays_text(tab, ".attention small:has-text('Alarm since')")
    stays_text(tab, "#home-state table[aria-label=Tasks] tbody")
    tab.get_by_role("table", name="Tasks").get_by_role("link").first.click()
    stays_text(tab, ".next-step")
    stays_text(tab, ".task-charts figcaption")

    tab.goto(f"{site.url}/#devices")
    tab.get_by_role("button", name="Next", exact=True).click()
    expect(tab.get_by_role("rowheader")).to_have_text("last")
    expect(tab.get_by_role("button", name="Previous")).to_be_focused()
    tab.keyboard.press("Enter")
    stays_text(tab, "#at-devices tbody th")
    for button in ("Rename", "Manage fleet"):
        tab.get_by_role("button", name=button).click()
        stays_text(tab, "dialog[open]")
        tab.keyboard.press("Escape")
    tab.get_by_role("button", name="Revoke").click()
    stays_text(tab, "dialog[open]")


def test_the_data_of_an_earlier_version_in_pages_and_private_or_missing_data(site: Site, see: Open) -> None:
    options = {**ANSWERS["/plans/options"]}
    tab = see(person=site.operator).page
    data = options["data"]
    client = {"client": "first", "examples": 1, "test_examples": 0, "by_class": []}
    tab.route(lambda url: "/plans/options" in url, lambda route: route.fulfill(json=options))
    tab.route(lambda url: "/devices?" in url, lambda route: route.fulfill(json={"devices": [], "is_complete": True}))
    earlier = {**data, "counts": {**COUNTS, "clients": [client], "next": "first"}}
    for shown, words in (
        (None, "No data were imported"),
        ({**data, "is_private": True, "counts": None}, "Its epsilon does not cover"),
        (earlier, "has not counted classes by client"),
    ):
        options["data"] = shown
        tab.goto(f"{site.url}/#handwriting")
        tab.goto(f"{site.url}/#data")
        expect(tab.locator("#at-task")).to_contain_text(words)
    options["data"] = data
    with tab.expect_request(lambda request: request.url.endswith("&next=first")):
        tab.get_by_role("button", name="Show more clients").click()
    expect(tab.get_by_role("table", name="Clients").get_by_role("rowheader")).to_have_text(["first", NAME])
