"""`edgetrain web`."""

import pytest

from edgetrain.cli.commands import web
from edgetrain.documents.general import PublishedDocument
from edgetrain.operating.setup import web_site
from edgetrain.server.setup.web_site import Published

PUBLISHED = PublishedDocument(
    url="https://d1.cloudfront.net",
    bucket="b",
    uploaded=("index.html",),
    unchanged=3,
    removed=("old.js",),
    invalidation="I1",
)
NOTHING_NEW = PublishedDocument(
    url="http://127.0.0.1:4567", bucket="b", uploaded=(), unchanged=4, removed=(), invalidation=None
)


class FakePublisher:
    """Records the published folder."""

    def __init__(self, document):
        self.document = document
        self.folders = []

    def publish(self, folder, say, *, is_custom):
        self.folders.append(folder)
        self.is_custom = is_custom
        return Published(**self.document.model_dump())

    def remove(self):
        return Published(**self.document.model_dump())


@pytest.fixture
def publisher(monkeypatch, process, tmp_path):
    process.start(tmp_path / "cloud")
    made = FakePublisher(PUBLISHED)
    monkeypatch.setattr(web_site, "connect_site", lambda _cloud: made)
    monkeypatch.setattr(web_site, "read_bundle", lambda folder: folder)
    return made


def test_what_is_built_is_published(edgetrain_, publisher, monkeypatch, tmp_path):
    monkeypatch.setattr(web_site, "web_bundle", lambda _project, _say: tmp_path / "built")
    outcome = edgetrain_("web", "publish")
    assert (outcome.code, outcome.stdout) == (0, "https://d1.cloudfront.net/\n")
    assert "1 files uploaded, 3 unchanged, 1 old ones deleted." in outcome.stderr
    assert "CloudFront may serve the old page" in outcome.stderr
    assert publisher.folders == [tmp_path / "built"]
    assert not publisher.is_custom


def test_a_folder_of_ones_own_is_not_built(edgetrain_, publisher, monkeypatch, tmp_path):
    monkeypatch.setattr(web_site, "web_bundle", None)
    publisher.document = NOTHING_NEW
    outcome = edgetrain_("web", "publish", "--dist", str(tmp_path), "--json")
    assert PublishedDocument.model_validate(outcome.document) == NOTHING_NEW
    assert publisher.folders == [tmp_path]
    assert publisher.is_custom


def test_nothing_built_and_nothing_to_be(edgetrain_, publisher, monkeypatch, tmp_path):
    monkeypatch.setattr(web, "application_dir", lambda: tmp_path)
    outcome = edgetrain_("web", "publish", "--no-build")
    assert outcome.code == 2
    assert "build the web app first" in outcome.sentence


def test_a_site_that_is_not_deployed(edgetrain_, process, monkeypatch, tmp_path):
    process.start(tmp_path / "cloud")
    monkeypatch.setattr(web_site, "read_outputs", lambda _client: {"WebUrl": "https://d1.cloudfront.net"})
    outcome = edgetrain_("web", "publish", "--dist", str(tmp_path), "--json")
    assert (outcome.code, outcome.document["error"]["code"]) == (2, "NotDeployed")


def test_taking_it_off(edgetrain_, publisher):
    assert "1 files are deleted" in edgetrain_("web", "remove").stdout
    assert edgetrain_("web", "remove", "--json").document["removed"] == ["old.js"]
