"""ECR: serves the images of the CDK's assemblies without building them.

`cdk deploy` asks ECR for an image's tag before it builds one. This cloud never builds images:
it runs the program in an image's build context, and copies the context when the tag is first requested.

An *assembly* is the folder that `cdk synth` writes. Its *asset manifests* list the images, each with a tag and a *build
context*: the folder with the Dockerfile and the files to copy. `EcrApi` reports every such image as present, so the CDK
skips Docker. `sagemaker/image.py` later gets the context from `Images`, to run an endpoint or a training job. All other
requests go to moto, the library that imitates AWS's APIs.
"""

import hashlib
import json
import shutil
import tempfile
import threading
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from localcloud.json_api import Refused, json_reply
from localcloud.place import ACCOUNT, REGION
from localcloud.wsgi import Application, Reply, Request, call

#: The prefix of the header `x-amz-target`, before the operation's name.
TARGET: Final = "AmazonEC2ContainerRegistry_V20150921."
#: The CDK's repository for images, which `cdk bootstrap` creates.
REPOSITORY: Final = f"cdk-hnb659fds-container-assets-{ACCOUNT}-{REGION}"
REPOSITORY_URI: Final = f"{ACCOUNT}.dkr.ecr.{REGION}.amazonaws.com/{REPOSITORY}"
#: The asset manifests within an assembly.
ASSETS: Final = "**/*.assets.json"
#: A kept image is a folder named by its tag. It has a copy of the build context, and a file with its other fields.
CONTEXT: Final = "context"
DESCRIPTION: Final = "image.json"


@dataclass(frozen=True, kw_only=True)
class Image:
    """An image by its tag: the folder of its build context, its Dockerfile in that folder, and its build target."""

    tag: str
    context: Path
    dockerfile: str
    target: str | None


class Images:
    """Finds images in the assemblies, and keeps a copy of each requested one in the folder `kept`.

    The copy stays available after its assembly is gone or has been overwritten. Thread-safe.
    """

    def __init__(self, kept: Path, assemblies: Sequence[str]) -> None:
        """`assemblies` are glob patterns of absolute paths to assembly folders."""
        self._kept = kept
        self._assemblies = assemblies
        self._lock = threading.Lock()

    def find(self, tag: str) -> Image | None:
        """Return the image with a tag, or None if it is neither kept nor in an assembly."""
        with self._lock:
            return self._read(tag) or self._keep(tag)

    def tags(self) -> list[str]:
        """Return the tags requested so far, sorted."""
        return sorted(path.parent.name for path in self._kept.glob(f"*/{DESCRIPTION}"))

    def _read(self, tag: str) -> Image | None:
        """Return the kept image with this tag, or None."""
        if not tag.isalnum():  # an assembly's tags are hashes, and other text could be a path
            return None
        folder = self._kept / tag
        try:
            description: dict[str, Any] = json.loads((folder / DESCRIPTION).read_text())
        except FileNotFoundError:
            return None
        return Image(
            tag=tag, context=folder / CONTEXT, dockerfile=description["dockerfile"], target=description["target"]
        )

    def _keep(self, tag: str) -> Image | None:
        """Copy the build context out of the assembly with this tag, because assemblies are temporary."""
        for image in self._in_assemblies():
            if image.tag == tag and image.context.is_dir():
                self._copy(image)
                return self._read(tag)
        return None

    def _copy(self, image: Image) -> None:
        self._kept.mkdir(parents=True, exist_ok=True)
        # The copy gets its name only when it is complete, so an interrupted one is never taken for an image.
        scratch = Path(tempfile.mkdtemp(dir=self._kept, prefix=".new-"))
        try:
            shutil.copytree(image.context, scratch / CONTEXT)
            description = {"dockerfile": image.dockerfile, "target": image.target}
            (scratch / DESCRIPTION).write_text(json.dumps(description) + "\n")
            scratch.rename(self._kept / image.tag)
        finally:
            shutil.rmtree(scratch, ignore_errors=True)

    def _in_assemblies(self) -> Iterator[Image]:
        """Yield the images of all assemblies that exist now."""
        for pattern in self._assemblies:
            for folder in sorted(Path("/").glob(pattern.removeprefix("/"))):
                for file in sorted(folder.glob(ASSETS)):
                    yield from images_of(file)


def images_of(manifest: Path) -> Iterator[Image]:
    """List the images in one of the CDK's asset manifests; none if it cannot be read."""
    try:
        listed: Mapping[str, Any] = json.loads(manifest.read_text()).get("dockerImages", {})
    except OSError, ValueError:
        return
    for asset in listed.values():
        source = asset["source"]
        if "directory" not in source:  # `executable`: a program that builds the image
            continue
        for destination in asset["destinations"].values():
            yield Image(
                tag=destination["imageTag"],
                context=manifest.parent / source["directory"],
                dockerfile=source.get("dockerFile", "Dockerfile"),
                target=source.get("dockerBuildTarget"),
            )


class EcrApi:
    """Answers DescribeImages for the CDK's repository from `images`, and passes all other requests to moto."""

    def __init__(self, moto: Application, images: Images) -> None:
        self._moto = moto
        self._images = images

    def answer(self, request: Request) -> Reply:
        operation = request.header("x-amz-target").removeprefix(TARGET)
        body = request.body()
        if operation == "DescribeImages":
            parameters = json.loads(body or b"{}")
            if parameters.get("repositoryName") == REPOSITORY:
                return self._describe_images(parameters)
        return call(self._moto, request.environ)

    def _describe_images(self, parameters: Mapping[str, Any]) -> Reply:
        """Answer DescribeImages. A request without `imageIds` gets all images that have been requested so far."""
        tags = [image_id.get("imageTag", "") for image_id in parameters.get("imageIds", [])] or self._images.tags()
        images = []
        for tag in tags:
            if self._images.find(tag) is None:
                about = f"The image with imageId {{imageDigest:'null', imageTag:'{tag}'}} does not exist"
                message = f"{about} within the repository with name '{REPOSITORY}' in the registry with id '{ACCOUNT}'"
                return Refused("ImageNotFoundException", message).reply()
            images.append(_detail(tag))
        return json_reply({"imageDetails": images})


def tag_of(image_uri: str) -> str | None:
    """Return the tag of an image in the CDK's repository, or None for any other image."""
    repository, _, tag = image_uri.rpartition(":")
    return tag if repository == REPOSITORY_URI else None


def _detail(tag: str) -> dict[str, Any]:
    """Describe an image. It has no size, because it is never built. Its digest is the hash of its tag."""
    digest = hashlib.sha256(tag.encode()).hexdigest()
    return {
        "registryId": ACCOUNT,
        "repositoryName": REPOSITORY,
        "imageDigest": f"sha256:{digest}",
        "imageTags": [tag],
    }
