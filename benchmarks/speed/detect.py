"""Measure the overhead of the API around a detector: `python -m benchmarks.speed.detect`.

One photograph is sent through API Gateway, Lambda and endpoint of a separate embedded cloud, and alternately
through the model in this process (decode, rotate, scale, detect), so that other load on the machine affects both.
Prints requests a second, p50 and p99 of both, and the API's overhead in milliseconds.
The image is first stored in S3, as in a deployment.
"""

import argparse
import base64
import http.client
import json
import platform
import statistics
import tempfile
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from benchmarks.deployed import deployed_cloud
from edgetrain.cli.demos.photographs import photograph
from edgetrain.inputs.images import decoding
from edgetrain.models.runtime.detector import Detector
from edgetrain.tasks.builtin.objects import pretrained_files

WARM_UP = 10


@dataclass
class Times:
    """Seconds of each request, and in total."""

    seconds: list[float] = field(default_factory=list)
    wall: float = 0.0

    def ms(self, percent: float) -> float:
        ordered = sorted(self.seconds)
        return 1000 * ordered[min(len(ordered) - 1, int(percent / 100 * len(ordered)))]

    def summary(self) -> dict[str, float]:
        return {
            "requests_per_second": len(self.seconds) / self.wall,
            "p50_ms": 1000 * statistics.median(self.seconds),
            "p99_ms": self.ms(99),
        }


class Api:
    """One POST request, over a persistent connection."""

    def __init__(self, url: str, token: str, body: bytes, media_type: str) -> None:
        parts = urlsplit(url)
        self._connection = http.client.HTTPConnection(parts.netloc)
        self._path = f"{parts.path}?{parts.query}"
        self._body = body
        self._headers = {"Authorization": f"Bearer {token}", "Content-Type": media_type}

    def __call__(self) -> Any:
        self._connection.request("POST", self._path, self._body, self._headers)
        reply = self._connection.getresponse()
        answer = json.loads(reply.read())
        assert reply.status == 200, answer
        return answer


class Bare:
    """The same image through the model in this process."""

    def __init__(self, folder: Path, image: bytes) -> None:
        self._detector = Detector(folder)
        self._image = image

    def __call__(self) -> None:
        assert self._detector.detect(decoding.read_image(self._image).rgb)


def play(clients: list[Callable[[], object]], requests: int) -> Times:
    """Send `requests` requests from each client, concurrently."""
    times = Times()

    def one(client: Callable[[], object]) -> None:
        for _ in range(requests):
            began = time.perf_counter()
            client()
            times.seconds.append(time.perf_counter() - began)

    threads = [threading.Thread(target=one, args=(client,)) for client in clients]
    began = time.perf_counter()
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    times.wall = time.perf_counter() - began
    assert len(times.seconds) == requests * len(clients), "a client ended early"
    return times


def measure(requests: int, repeats: int) -> dict[str, dict[str, float]]:
    """Return summaries for the model, and for the API with one and with four clients."""
    image = photograph("astronaut")
    with tempfile.TemporaryDirectory() as scratch, deployed_cloud(Path(scratch)) as cloud:
        folder = Path(scratch) / "model"
        folder.mkdir()
        for name, content in pretrained_files().items():
            (folder / name).write_bytes(content)
        bare = Bare(folder, image)
        body = json.dumps({"name": "photograph.jpg", "file": base64.b64encode(image).decode()}).encode()
        url = f"{cloud.api_url}/detections?task=objects"
        clients = [Api(url, cloud.token(), body, "application/json") for _ in range(4)]
        assert clients[0]()[0]["prediction"], "the detector found nothing in the photograph"
        callers: list[Callable[[], object]] = [bare, *clients]
        for call in callers:
            play([call], WARM_UP)
        kinds = {"model": callers[:1], "api, 1 client": callers[1:2], "api, 4 clients": callers[1:]}
        times = {name: Times() for name in kinds}
        for _ in range(repeats):
            for name, some in kinds.items():
                played = play(some, requests)
                times[name].seconds += played.seconds
                times[name].wall += played.wall
    return {name: timed.summary() for name, timed in times.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--requests", type=int, default=50, help="of each client in a turn")
    parser.add_argument("--repeats", type=int, default=5, help="turns")
    parser.add_argument("--json", action="store_true", help="print one JSON document")
    chosen = parser.parse_args()
    results = measure(chosen.requests, chosen.repeats)
    above = results["api, 1 client"]["p50_ms"] - results["model"]["p50_ms"]
    if chosen.json:
        print(json.dumps({"results": results, "above_the_model_ms": above}))
        return
    print(f"Python {platform.python_version()}, {chosen.repeats} turns of {chosen.requests} requests a client")
    for name, result in results.items():
        print(
            f"{name:<16} {result['requests_per_second']:6.1f} requests/s   "
            f"p50 {result['p50_ms']:6.1f} ms   p99 {result['p99_ms']:6.1f} ms"
        )
    print(f"the way through costs {above:.1f} ms above the model")


if __name__ == "__main__":
    main()
