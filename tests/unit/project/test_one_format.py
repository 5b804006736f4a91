"""Outside the migrations, no source speaks of an earlier release (ADR 100)."""

import re

import pytest

from tests.helpers.project import ROOT, tracked_files

SOURCES = ("app.py", "edgetrain/", "lambdas/", "localcloud/", "stacks/", "training_jobs/", "web/src/")
SUFFIXES = (".py", ".ts", ".c", ".h", ".sh", ".html")
ALLOWED = ("edgetrain/migrations/", "localcloud/migrations.py", "localcloud/tests/")
OLD = r"(?<![a-z])(?:earlier|older|old|former|previous|past|legacy)"
#: A sentence may go on in the next line of a comment.
GAP = r"(?:[\s_]|#:?|//|\*)+"
OF_THE_PAST = re.compile(
    "|".join(
        (
            rf"{OLD} releases?(?![a-z])",
            rf"{OLD} (?:versions?|copy|copies) of (?:Edgetrain|the application|the embedded cloud)",
            r"(?:devices|sites|clients) of (?:an )?earlier version",
            r"(?<![a-z])(?:earlier|older|legacy) (?:devices|sites|clients|apis?|software|manifests?|formats?)(?![a-z])",
            r"(?:releases?|Edgetrain) (?:(?:before|since|after|up to|until) )?0[._]\d",
            r"(?:of|after|before)_0_\d",
            r"backwards?.compatib",
        )
    ).replace(" ", GAP),
    re.IGNORECASE,
)


def test_no_source_speaks_of_an_earlier_release():
    files = [
        file
        for file in tracked_files()
        if file.suffix in SUFFIXES and file.as_posix().startswith(SOURCES) and not file.as_posix().startswith(ALLOWED)
    ]
    assert len(files) > 1000
    found = [f"{file}: {match}" for file in files for match in OF_THE_PAST.findall((ROOT / file).read_text())]
    assert found == [], "move what stored data need to edgetrain/migrations/, and delete the rest"


@pytest.mark.parametrize(
    "text",
    [
        "# Earlier releases stored no code.",
        "# The rows of earlier\n    #: releases lack it.",
        "an earlier version of Edgetrain has deployed it",
        "Older devices refuse this field.",
        "as in release 0.5",
        "folders of releases before 0.8",
        "def is_program_of_0_5(spec):",
        "def read_earlier_release():",
    ],
)
def test_a_mention_is_found(text):
    assert OF_THE_PAST.search(text)


@pytest.mark.parametrize(
    "text", ["Start from an earlier version.", "an earlier round's clients", "a rate of 0.5", "read_folder_manifest"]
)
def test_the_past_of_a_model_is_no_mention(text):
    assert not OF_THE_PAST.search(text)
