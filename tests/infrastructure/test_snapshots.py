"""The templates as files, which are reviewed like code. `make generate` writes them.

The hashes of assets are masked, because they change with the content.
The state machine's definition, which is one string in the template, is stored as a document.
"""

import pytest

from tests.helpers.templates.reading import SITES, SNAPSHOTS, STACKS
from tests.helpers.templates.snapshots import masked, snapshot

pytestmark = pytest.mark.essential


@pytest.mark.parametrize("stack", [*STACKS, *SITES])
def test_a_template_is_as_reviewed(stack: str, request: pytest.FixtureRequest) -> None:
    file = SNAPSHOTS / f"{stack}.json"
    found = snapshot(request.getfixturevalue("sites" if stack in SITES else "aws"), stack)
    assert found == file.read_text(), (
        "the template changed: if that was meant, `make generate` and review the difference"
    )


def test_there_is_no_snapshot_of_a_stack_that_is_gone() -> None:
    assert {file.name for file in SNAPSHOTS.iterdir()} == {f"{stack}.json" for stack in (*STACKS, *SITES)}


def test_hashes_of_assets_are_masked_and_nothing_else_is() -> None:
    hashed = "a1" * 32
    assert masked({"S3Key": f"{hashed}.zip", "n": [1, hashed]}) == {"S3Key": "<asset>.zip", "n": [1, hashed]}
    assert masked([f"s3://b/{hashed}.gz", f"repository:{hashed}"]) == [
        "s3://b/<asset>.gz",
        "repository:<asset>",
    ]
