"""The sets of layers that the construct gives to functions."""

from pathlib import Path

import pytest
from aws_cdk import App, Stack

from edgetrain import limits
from edgetrain.deployment.constructs.layers import Layers
from edgetrain.deployment.packaging.archive import unpacked_bytes
from edgetrain.deployment.targets import aws_target
from edgetrain.errors import UsageError
from tests.helpers.templates.assemblies import stand_ins


def test_a_sites_functions_share_their_layers(tmp_path: Path) -> None:
    layers = Layers(Stack(App()), "Layers", target=aws_target("arm64"), archives=stand_ins(tmp_path, ""), extra="site")
    assert [layer.node.id for layer in layers.with_extra] == ["Dependencies", "Runtime", "Signatures", "Site", "Code"]
    assert [layer.node.id for layer in layers.select_layers("signatures")] == ["Dependencies", "Signatures", "Code"]
    assert len(layers.node.children) == 5


def test_all_five_layers_count_for_the_size(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    archives = stand_ins(tmp_path, "")
    five = (archives.dependencies, archives.runtime, archives.signatures, archives.site, archives.code)
    monkeypatch.setattr(limits, "LAMBDA_UNPACKED_BYTES", sum(map(unpacked_bytes, five)) - 1)
    with pytest.raises(UsageError, match="Lambda takes at most"):
        Layers(Stack(App()), "Layers", target=aws_target("arm64"), archives=archives, extra="site")
