"""Declare the functions' Lambda layers in a stack, and check their size.

`edgetrain.deployment.packaging.layers` builds the zip files. Every function gets the layers `dependencies` and `code`.
The others are *extras*: optional packages that only some functions get, because Lambda limits both the number of a
function's layers and their total size.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from aws_cdk import aws_lambda as lambda_
from constructs import Construct

from edgetrain import limits
from edgetrain.aws.layer_names import Extra
from edgetrain.deployment.packaging.archive import unpacked_bytes
from edgetrain.deployment.packaging.layers import LayerArchives
from edgetrain.deployment.targets import Target
from edgetrain.errors import UsageError

#: Layers that only some functions need -> their description.
EXTRA_DESCRIPTIONS: Final[dict[Extra, str]] = {
    "runtime": "LiteRT and pycocotools: run training programs, and evaluate the models",
    "pictures": "Pillow: reads and scales pictures",
    "signatures": "cryptography: devices' keys and tokens",
    "accounting": "dp-accounting and SciPy: privacy accounting",
    "site": "Pillow, chardet, dateutil, calamine, ijson, PyYAML, soundfile and tokenizers: read a site's data",
}
#: Extra layers that a function never has without these others. With `dependencies` and `code`, that makes five layers,
#: which is Lambda's limit.
EXTRA_DEPENDENCIES: Final[dict[Extra, tuple[Extra, ...]]] = {"site": ("runtime", "signatures")}


class Layers(Construct):
    """The Lambda layers of one stack.

    `plain` has those that every function needs: dependencies and code.
    `with_extra` also has the optional layer `extra`, and those that it depends on.
    `target` has the functions' Python runtime, and `archives` has each layer's zip file under the layer's name.
    """

    def __init__(
        self, scope: Construct, construct_id: str, *, target: Target, archives: LayerArchives, extra: Extra
    ) -> None:
        super().__init__(scope, construct_id)
        self._target = target
        self._archives = archives
        self._extras: dict[Extra, lambda_.LayerVersion] = {}
        dependencies = self._create_layer(
            "Dependencies", archives.dependencies, "NumPy, pydantic, safetensors, Powertools"
        )
        extra_layers = self._resolve_extras(extra)
        code = self._create_layer("Code", archives.code, "the part of edgetrain that runs in Lambda")
        self.plain: tuple[lambda_.ILayerVersion, ...] = (dependencies, code)
        self.with_extra: tuple[lambda_.ILayerVersion, ...] = (dependencies, *extra_layers, code)

    def select_layers(self, *extras: Extra) -> tuple[lambda_.ILayerVersion, ...]:
        """Return all layers of a function that needs these extras: dependencies, extras and code.

        Each is created on first use.
        """
        dependencies, code = self.plain
        return dependencies, *(self._resolve_extras(*extras) if extras else ()), code

    def get_extra_layer(self, extra: Extra) -> lambda_.LayerVersion:
        """Return only the layer of `extra`, to add to a function that already has its other layers."""
        # An extra comes after those that it depends on, so its own layer is the last.
        return self._resolve_extras(extra)[-1]

    def _resolve_extras(self, *wanted: Extra) -> list[lambda_.LayerVersion]:
        """Return the layers of the `wanted` extras, each after those that it depends on.

        Repeats are not removed, so `wanted` must not name an extra together with one that it depends on.

        Raises:
            UsageError: a function with these layers would be too large for Lambda.
        """
        extras = [name for extra in wanted for name in (*EXTRA_DEPENDENCIES.get(extra, ()), extra)]
        archives = self._archives
        check_size([archives.dependencies, *(getattr(archives, name) for name in extras), archives.code])
        return [*map(self._get_or_create_extra, extras)]

    def _get_or_create_extra(self, extra: Extra) -> lambda_.LayerVersion:
        """Return the Lambda layer of an optional dependency, which is created on first use."""
        if extra not in self._extras:
            self._extras[extra] = self._create_layer(
                extra.title(), getattr(self._archives, extra), EXTRA_DESCRIPTIONS[extra]
            )
        return self._extras[extra]

    def _create_layer(self, construct_id: str, archive: Path, description: str) -> lambda_.LayerVersion:
        return lambda_.LayerVersion(
            self,
            construct_id,
            code=lambda_.Code.from_asset(str(archive)),
            description=f"Edgetrain: {description}",
            compatible_runtimes=[lambda_.Runtime(self._target.runtime, lambda_.RuntimeFamily.PYTHON)],
        )


def check_size(archives: Sequence[Path]) -> None:
    """Raise `UsageError` if a function with all these layers would be too large for Lambda."""
    size = sum(unpacked_bytes(archive) for archive in archives)
    if size > limits.LAMBDA_UNPACKED_BYTES:
        raise UsageError(
            f"the layers are {size} bytes unpacked: Lambda takes at most {limits.LAMBDA_UNPACKED_BYTES}; "
            "drop more of the wheels (edgetrain/deployment/packaging/layers.py)"
        )
