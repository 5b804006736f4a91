"""Live cameras and MJPEG: the newest frame, the rate, reconnecting, and streams that a device cannot read."""

import io
import itertools
import threading
from collections.abc import Callable, Iterable, Iterator

import pytest

from edgetrain.clients.device import cameras
from edgetrain.clients.device.cameras import HttpCamera, PipedCamera
from edgetrain.clients.device.inputs import InputImage
from edgetrain.clients.device.running import Pauses, Runner
from edgetrain.clients.device.sources import StandardInput
from edgetrain.errors import ApiUnavailable, InputInvalid, UsageError
from tests.helpers.fakes.images import jpeg
from tests.helpers.fakes.predictors import use_matrices

FRAME = jpeg()
#: Its structure is intact, but it has no width.
DAMAGED = FRAME.replace(b"\0\x1e\0\x28", b"\0\x1e\0\0")
MP4 = b"\0\0\0\x20ftypisom" + bytes(20)
#: Seconds after which a test gives up.
PATIENCE = 30


@pytest.fixture(autouse=True)
def quick(monkeypatch):
    monkeypatch.setattr(cameras, "RECONNECT_SECONDS", (0.001, 0.002))
    monkeypatch.setattr(cameras, "LOOK_SECONDS", 0.05)


@pytest.fixture
def device(machine, cloud):
    cloud.roll_out(1)
    started = machine.start(send="none")
    started.sync()
    return started


@pytest.fixture
def camera() -> Iterator[Callable[..., HttpCamera]]:
    """Return a function that makes a camera from its answers. The last answer is repeated."""
    made = []

    def make(*answers: Iterable[bytes | Exception], fps: float | None = None, **options) -> HttpCamera:
        coming = itertools.chain(answers, itertools.repeat(answers[-1]))

        def feed(_seconds: float):
            for piece in next(coming):
                if isinstance(piece, Exception):
                    raise piece
                yield piece

        made.append(HttpCamera("http://ada:secret@camera/now", feed, fps, **options))
        return made[-1]

    yield make
    for one in made:
        one.close()


def run(device, source, *, until: int = 0, once: bool = False) -> tuple[Runner, list[dict], list[str]]:
    """Run until the source ends or `until` lines are printed, and return the lines and messages."""
    lines = []
    messages = []

    def tell(line: dict) -> None:
        lines.append(line)
        if len(lines) == until:
            runner.stop()

    runner = Runner(device, source, pauses=Pauses(), tell=tell, say=messages.append)
    (runner.once if once else runner.run)()
    return runner, lines, messages


def next_image(source, device) -> InputImage:
    reads = (part for _ in range(20 * PATIENCE) for part in source.read(device.predictor()))
    return next(part for part in reads if isinstance(part, InputImage))


def test_frames_that_arrive_while_the_model_is_busy_are_skipped(device, camera):
    is_busy = threading.Event()
    have_arrived = threading.Event()
    has_ended = threading.Event()

    def stream():
        yield FRAME
        is_busy.wait(PATIENCE)
        yield from [FRAME] * 98 + [jpeg(50)]
        have_arrived.set()
        has_ended.wait(PATIENCE)

    source = camera(stream())
    assert next_image(source, device).frame == 1
    is_busy.set()
    assert have_arrived.wait(PATIENCE)
    image = next_image(source, device)
    if image.frame < 100:  # one is decoded in advance
        image = next_image(source, device)
    has_ended.set()
    assert (image.frame, image.image.body) == (100, jpeg(50))
    assert image.image.example(device.predictor().interface).shape == device.predictor().interface.shape


def test_fps_limits_the_images_and_the_requests_for_snapshots(device, camera):
    now = [0.0]
    source = camera([FRAME], fps=2, clock=lambda: now[0])
    assert next_image(source, device).frame == 1
    now[0] = 0.4
    assert [*source.read(device.predictor())] == []
    now[0] = 0.5
    assert next_image(source, device).frame == 2, "no snapshot was requested in between"


def test_a_camera_that_goes_away_and_returns(device, camera):
    away = [ApiUnavailable("it is away")]
    source = camera(away, [FRAME, FRAME[:-20], ApiUnavailable("it was cut")], away, away, [b"<html>"], [FRAME])
    runner, lines, messages = run(device, source, until=3)
    assert [(line["picture"], line["frame"]) for line in lines] == [("camera", 1), ("camera", 2), ("camera", 3)]
    assert messages[:2] == ["it is away; reconnecting", "it was cut; reconnecting"]
    assert len(messages) == 3, "a message is not repeated at once"
    assert "not that of a web page" in messages[2]
    runner.check_answered(once=False)


def test_a_stream_without_images_is_requested_again(device, camera):
    seconds = itertools.count()
    source = camera(itertools.repeat(b"rubbish"), [FRAME], clock=lambda: next(seconds))
    _, _, messages = run(device, source, until=1)
    assert "sends data, but no complete JPEG" in messages[0]


def test_once_answers_one_intact_frame(device, camera):
    runner, lines, _ = run(device, camera(itertools.chain([DAMAGED], itertools.repeat(FRAME))), once=True)
    assert len(lines) == 1
    runner.check_answered(once=True)


@pytest.mark.parametrize("answer", [[ApiUnavailable("it is away")], [b"<html>"], itertools.repeat(DAMAGED)])
def test_once_fails_without_an_image(device, camera, monkeypatch, answer):
    monkeypatch.setattr(cameras, "STALL_SECONDS", 0.05)
    runner, lines, messages = run(device, camera(answer), once=True)
    assert (lines, len(messages)) == ([], 1)
    with pytest.raises(InputInvalid, match="none of the input was answered"):
        runner.check_answered(once=True)


def test_other_video_gets_the_command_that_converts_it(device, camera):
    for source, command in [
        (camera([MP4]), "-i http://USER:PASSWORD@camera/now .* --camera -`"),
        (PipedCamera(io.BytesIO(MP4), None), "-i - .* --camera -`"),
        (StandardInput(io.BytesIO(MP4)), "-i - .* --input -`"),
    ]:
        with pytest.raises(UsageError, match=f"ffmpeg .*{command}"):
            run(device, source)


def test_a_camera_needs_a_model_of_images(machine, cloud, camera, monkeypatch):
    use_matrices(monkeypatch)
    cloud.roll_out(1, model="rows")
    with pytest.raises(UsageError, match="does not take images"):
        run(machine.start(send=None), camera([FRAME]), once=True)


def test_a_piped_camera_ends_with_its_last_whole_frame(device):
    runner, lines, messages = run(device, PipedCamera(io.BytesIO(FRAME * 9 + FRAME[:-20]), None))
    assert (lines[-1]["picture"], lines[-1]["frame"]) == ("-", 9)
    assert "a frame was skipped" in messages[0]
    runner.check_answered(once=False)


def test_input_answers_every_frame_and_fails_for_a_lost_one(device):
    runner, lines, messages = run(device, StandardInput(io.BytesIO(FRAME * 3 + FRAME[:-20] + DAMAGED + FRAME)))
    assert [line["frame"] for line in lines] == [1, 2, 3, 6]
    assert [message.partition(":")[0] for message in messages] == ["-, frame 4", "-, frame 5"]
    with pytest.raises(InputInvalid, match="some of the input was not answered"):
        runner.check_answered(once=False)
