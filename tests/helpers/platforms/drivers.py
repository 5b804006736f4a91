"""Start Firefox or WebKit on a virtual screen, and send it commands of WebDriver.

Playwright drives only its own builds of these browsers. WebKit has a server for WebDriver.
Firefox takes the same commands over its own protocol, Marionette, which saves geckodriver: Debian 12 does not have it.
"""

import http.client
import json
import os
import socket
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import psutil

from localcloud.tests.helpers.waiting import eventually
from tests.helpers.cloud.shell import family
from tests.helpers.platforms.programs import needed

#: A generous timeout, because the machine may be busy.
PATIENCE_SECONDS = 180
WIDTH = 1280
HEIGHT = 1100
#: Marionette's name of a command -> its path in WebDriver. All of them are POST requests.
PATHS = {
    "Navigate": "url",
    "ExecuteScript": "execute/sync",
    "ElementClick": "element/{id}/click",
    "ElementSendKeys": "element/{id}/value",
    "PerformActions": "actions",
}
#: Firefox chooses a free port, resolves no names, and starts none of its own services.
PREFERENCES = {
    "marionette.port": 0,
    "network.dns.disabled": True,
    "network.proxy.type": 0,
    "network.trr.mode": 5,
    "network.captive-portal-service.enabled": False,
    "network.connectivity-service.enabled": False,
    "dom.push.connection.enabled": False,
    "browser.region.update.enabled": False,
    "browser.region.network.url": "",
    "browser.safebrowsing.update.enabled": False,
    "extensions.systemAddon.update.enabled": False,
    "media.gmp-manager.updateEnabled": False,
    "app.normandy.enabled": False,
    "datareporting.policy.dataSubmissionEnabled": False,
    "services.settings.server": "data:,",
    "browser.newtabpage.enabled": False,
    "browser.newtab.preload": False,
    "browser.startup.page": 0,
    "dom.ipc.processPrelaunch.enabled": False,
}

#: Sends a command with its parameters, and returns the result.
Send = Callable[..., Any]


@contextmanager
def screen() -> Iterator[str]:
    """Start a virtual screen, and yield its name."""
    command = [needed("Xvfb"), "-displayfd", "1", "-nolisten", "tcp", "-screen", "0", f"{WIDTH}x{HEIGHT}x24"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            number = server.stdout.readline().strip()
            assert number, "Xvfb did not start"
            yield f":{number}"
        finally:
            server.terminate()


@contextmanager
def firefox(display: str, home: Path) -> Iterator[Send]:
    (profile := home / "profile").mkdir()
    lines = (f"user_pref({json.dumps(name)}, {json.dumps(value)});\n" for name, value in PREFERENCES.items())
    (profile / "user.js").write_text("".join(lines))
    command = [needed("firefox-esr", "firefox"), "--marionette", "--no-remote", "--profile", str(profile)]
    command += ["--width", str(WIDTH), "--height", str(HEIGHT)]
    port = profile / "MarionetteActivePort"
    with (
        _running(command, display, home, lambda: port.exists() and port.read_text(), MOZ_REMOTE_SETTINGS_DEVTOOLS="1"),
        socket.create_connection(("127.0.0.1", int(port.read_text())), PATIENCE_SECONDS) as connection,
        connection.makefile("rb") as stream,
    ):

        def receive() -> Any:
            """Read a message: its length, a colon, and JSON."""
            length = b""
            while (byte := stream.read(1)) != b":":
                assert byte, "Firefox has closed the connection"
                length += byte
            return json.loads(stream.read(int(length)))

        def send(name: str, **parameters: Any) -> Any:
            message = json.dumps([0, 0, f"WebDriver:{name}", parameters]).encode()
            connection.sendall(b"%d:%b" % (len(message), message))
            _, _, error, result = receive()
            assert error is None, f"{name}: {error['error']}: {error['message']}"
            return result.get("value")

        receive()  # the greeting
        send("NewSession")
        yield send


@contextmanager
def webkit(display: str, home: Path) -> Iterator[Send]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = free.getsockname()

    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(address) == 0

    def post(path: str, body: Any) -> Any:
        connection = http.client.HTTPConnection(*address, timeout=PATIENCE_SECONDS)
        try:
            connection.request("POST", path, json.dumps(body).encode(), {"Content-Type": "application/json"})
            reply = connection.getresponse()
            value = json.load(reply)["value"]
        finally:
            connection.close()
        assert reply.status == 200, f"{path}: {value}"
        return value

    command = [needed("WebKitWebDriver"), "--host=127.0.0.1", f"--port={address[1]}"]
    with _running(command, display, home, listens, WEBKIT_DISABLE_COMPOSITING_MODE="1"):
        session = post("/session", {"capabilities": {}})["sessionId"]
        yield lambda name, **parameters: post(f"/session/{session}/{PATHS[name].format(**parameters)}", parameters)


@contextmanager
def _running(
    command: list[str], display: str, home: Path, is_ready: Callable[[], object], **more: str
) -> Iterator[None]:
    """Start a program without the user's settings, and wait until it is ready.

    Afterwards, end it and all that it started.
    """
    variables = {"PATH": os.environ["PATH"], "HOME": str(home), "LANG": "C.UTF-8", "DISPLAY": display}
    variables |= {"NO_AT_BRIDGE": "1", "DBUS_SESSION_BUS_ADDRESS": "disabled:", **more}
    with subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL) as started:
        try:
            eventually(lambda: started.poll() is not None or is_ready(), f"{command[0]} is ready", PATIENCE_SECONDS)
            assert started.returncode is None, f"{command[0]} ended with exit code {started.returncode}"
            yield
        finally:
            for process in family(started.pid) if started.poll() is None else ():
                with suppress(psutil.NoSuchProcess):  # it has ended with its parent
                    process.kill()


BROWSERS = {"firefox": firefox, "webkit": webkit}
