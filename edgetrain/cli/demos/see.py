"""`edgetrain demo see`: object detection through the API and the web app, in a separate embedded cloud.

The demo uses two pretrained detectors: a small one as the task `objects`, and the larger DETR as the task `coco`, which
has to be downloaded and may be missing. The modules of the Python API are imported inside functions, so that the
command line starts without loading them.
"""

import io
import shutil
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from edgetrain.cli import console
from edgetrain.cli.application import give_up
from edgetrain.cli.browser import PROGRAMS, browser, find_browser, playwright_or_raise
from edgetrain.cli.demos.federation import CLOUD, deployed_cloud
from edgetrain.cli.demos.photographs import PHOTOGRAPHS, photograph, read_sample
from edgetrain.cli.demos.see_page import signed_in
from edgetrain.cli.interrupts import signals_interrupt
from edgetrain.cli.options import CocoOption
from edgetrain.cli.sharing import until_interrupted
from edgetrain.cli.steps import Say, Steps
from edgetrain.common.whole_files import save_file
from edgetrain.common.whole_folders import make_folder
from edgetrain.errors import Interrupted, ThingNotFound

if TYPE_CHECKING:
    from edgetrain.cloud.connection import Connection
    from edgetrain.documents.models import LookedAt, SeenDocument
    from edgetrain.documents.users import InvitedDocument

#: The stacks for object detection; their dependencies are deployed with them.
STACKS: Final = ("EdgetrainEdge",)
#: The names of the demo's two accounts: a person for the web app, and a machine user for the API.
PERSON = "ada"
MACHINE = "demo"
TASK: Final = "objects"
DESKTOP: Final = {"width": 1280, "height": 800}
PHONE: Final = {"width": 360, "height": 740}
#: The longest that the automated browser waits for anything on the page.
PATIENCE_MS: Final = 30_000

NEXT: Final = """\
Try next: a cloud that keeps running, with an account for the web app:
  edgetrain up --detach
  edgetrain users invite NAME
  edgetrain detect image.jpg --out boxes.jpg
  edgetrain down"""


@dataclass(frozen=True)
class Scene:
    """A photograph, the task whose detector gets it, and a label that the detector has to find."""

    name: str
    task: str
    expected: str


#: A sample of the web app with several objects, as DETR and as the small detector have to recognise it.
COCO_SCENE: Final = Scene("espresso", "coco", "spoon")
SMALL_SCENE: Final = Scene("espresso", TASK, "Coffee cup")


def demo_see(
    *,
    out: Annotated[Path, typer.Option(help="Folder for images with boxes and for screenshots.")] = Path(
        "build/demo-see"
    ),
    stay: Annotated[
        bool | None,
        typer.Option(
            "--stay/--no-stay",
            help="Keep running until Ctrl-C, so that you can try the web app.",
            show_default="stay in a terminal",
        ),
    ] = None,
    coco: CocoOption = True,
    as_json: bool,
) -> None:
    """Detect objects in photographs, through the API and the web app.

    Starts a separate embedded cloud with sign-in, endpoint, API and web app, sends four photographs to the API,
    and tries the web app in an automated browser. Does not affect a cloud that is already running.
    """
    make_folder(out)
    if stay is None:
        stay = sys.stdout.isatty() and not as_json
    try:
        with signals_interrupt():
            seen = demonstrate(out.absolute(), stays=stay, coco=coco)
    except KeyboardInterrupt as error:
        raise Interrupted("interrupted: the demo's cloud is stopped") from error
    missed = _missed(seen)
    if as_json:
        console.emit(seen)
    if missed is not None:
        # The JSON document is printed already. `give_up` prints the error as text, so that no second document follows.
        raise give_up(missed) if as_json else missed
    say = console.note if as_json else console.result
    screenshots = f". Screenshots of the web app: {out}/page-*.png" if seen.screenshots else ""
    say(f"Images with boxes: {out}/*-boxes.jpg{screenshots}.\n")
    say(NEXT)


def _missed(seen: "SeenDocument") -> ThingNotFound | None:
    """Return an error that names the expected objects which the detector has not found, or None if it found all."""
    wrong = [
        f"no {photograph.expected.lower()} in {photograph.name}"
        for photograph in seen.photographs
        if not photograph.found
    ]
    return ThingNotFound(f"the detector found {' and '.join(wrong)}") if wrong else None


def demonstrate(out: Path, *, stays: bool, coco: bool = True) -> "SeenDocument":
    """Run all steps and write the results to `out`. All processes end with it, also after an error.

    With `stays`, the cloud keeps running until Ctrl-C. Without `coco`, DETR is not downloaded.
    """
    from edgetrain.cloud.connection import Connection
    from edgetrain.cloud.federation import connect
    from edgetrain.documents.models import SeenDocument
    from edgetrain.operating.setup.first_detectors import serve_coco, serve_small_detector
    from edgetrain.operating.setup.pretrained import import_pretrained
    from edgetrain.operating.setup.web_site import publish_site
    from edgetrain.operating.users.accounts import add_machine, invite
    from edgetrain.operating.users.sign_in import connect_sign_in

    images = {name: photograph(name) for name in PHOTOGRAPHS}
    # `program` is a browser's path. If there is one but Playwright is missing, the demo fails before it starts a cloud.
    program = find_browser()
    if program is not None:
        playwright_or_raise()
    # `deployed_cloud` runs the first two steps, and five follow here.
    steps = Steps(7)
    with ExitStack() as running:
        cloud = deployed_cloud(running, steps, out, STACKS, "sign-in, endpoint, API and web site")
        connection = Connection.embedded(cloud.endpoint)
        with steps.step("Register the pretrained detectors") as say:
            federation = connect(connection)
            detector = import_pretrained(federation)
            say(f"{detector.source}, {detector.licence}")
            serve_small_detector(connection, federation, say)
            outcome = serve_coco(connection, federation, say, is_wanted=coco)
            if outcome.failure is not None:
                say(f"continuing with only the small detector: {outcome.failure}")
        scene = COCO_SCENE if outcome.state == "live" else SMALL_SCENE
        images[scene.name] = read_sample(scene.name)
        with steps.step("Build and publish the web app") as say:
            url = publish_site(connection, say).url
            say(f"{url}/")
        with steps.step("Create an account for a person, and a machine user with the scope detect") as say:
            sign_in = connect_sign_in(connection)
            person = invite(sign_in, PERSON)
            add_machine(sign_in, MACHINE, ("detect",))
            say(f"{PERSON} can sign in to the web app, {MACHINE} can get tokens for the API")
        with steps.step("Send four photographs to the API") as say:
            looked = tuple(_look(connection, scene, images, out, say))
        with steps.step("Sign in to the web app with a browser, and take an image") as say:
            screenshots = _browse(program, url, person, scene, images, out, say)
        if stays:
            _stay(url, person)
    # This folder has the state of the demo's cloud.
    shutil.rmtree(out / CLOUD, ignore_errors=True)
    console.note("The demo's cloud is stopped.\n")
    return SeenDocument(photographs=looked, screenshots=screenshots)


def _look(
    connection: "Connection", scene: Scene, images: dict[str, bytes], out: Path, say: Say
) -> "Iterator[LookedAt]":
    """Send each photograph to the API as the machine user, and write it with its boxes to `out`."""
    from edgetrain.cloud.api_client import DetectionApi, http_send
    from edgetrain.cloud.outputs import read_outputs
    from edgetrain.documents.models import LookedAt
    from edgetrain.inputs.images.decoding import read_image
    from edgetrain.models.detection.drawing import draw
    from edgetrain.operating.users.tokens import fetch_token

    url = read_outputs(connection)["ApiUrl"]
    api = DetectionApi(url, fetch_token(connection, MACHINE), http_send(), say)
    single_objects = [Scene(name, TASK, label) for name, label in PHOTOGRAPHS.items()]
    for shown in (*single_objects, scene):
        name = shown.name
        body = images[shown.name]
        read = read_image(body)
        detections = api.detect(body, read, task=shown.task).detections
        save_file(out / f"{name}.jpg", body)
        boxes = out / f"{name}-boxes.jpg"
        draw(read.rgb, detections).save(drawn := io.BytesIO(), "JPEG", quality=92)
        save_file(boxes, drawn.getvalue())
        found = ", ".join(f"{detection.label.lower()} {detection.score:.2f}" for detection in detections) or "nothing"
        say(f"{name}: {found}")
        yield LookedAt(
            name=name,
            expected=shown.expected,
            found=any(detection.label == shown.expected for detection in detections),
            detections=detections,
            out=str(boxes),
        )


def _browse(
    program: str | None,
    url: str,
    person: "InvitedDocument",
    scene: Scene,
    images: dict[str, bytes],
    out: Path,
    say: Say,
) -> tuple[str, ...]:
    """Use the web app in a browser, print its answers, and return the screenshots' paths; none without a browser."""
    if program is None:
        say(
            f"no browser found ({', '.join(PROGRAMS)}): "
            "run `edgetrain demo see --stay` to open the web app in another browser"
        )
        return ()
    screenshots = []
    with_camera = {"permissions": ["camera"]}
    # These are the arguments of `signed_in` that both sessions share.
    account = (url, person.name, person.password or "", PATIENCE_MS)
    # The browser gets a fake camera that shows this photograph.
    with browser(program, camera=images["astronaut"]) as running:
        with signed_in(running, *account, {**with_camera, "viewport": DESKTOP}) as page:
            page.choose_sample(scene.name)
            say(f"with a sample, and the detector {scene.task}: {page.wait_until_found()}")
            screenshots.append(page.screenshot(out / "page-scene.png"))
            page.use_camera()
            page.take()
            say(f"with the camera, on a desktop: {page.wait_until_found()}")
            screenshots.append(page.screenshot(out / "page-camera.png"))
            # `_look` has written the photographs to `out`. Chelsea is the cat.
            page.choose(out / "chelsea.jpg")
            page.wait_until_found()
            page.run_on_this_device()
            say(f"with a file, and with the model in the browser: {page.agreement.inner_text()}")
            screenshots.append(page.screenshot(out / "page-this-device.png"))
        dark = {"color_scheme": "dark", "device_scale_factor": 2, "is_mobile": True}
        with signed_in(running, *account, {**with_camera, "viewport": PHONE, **dark}) as page:
            page.choose(out / "coffee.jpg")
            say(f"with a file, on a phone: {page.wait_until_found()}")
            screenshots.append(page.screenshot(out / "page-phone.png"))
    return tuple(screenshots)


def _stay(url: str, person: "InvitedDocument") -> None:
    """Keep the web app running until Ctrl-C."""
    console.note(f"\nOpen {url}/ - sign in as {person.name} with the password {person.password}")
    until_interrupted("Press Ctrl-C to stop the cloud.", console.note)
    console.note("")
