"""Drives one tab of headless Chromium with the DevTools protocol, over a pair of pipes."""

import base64
import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile

from cluster import CheckFailed, check, eventually


class Browser:
    """A context manager. Terminates all of the browser's processes on exit."""

    def __init__(self, program, expects_outages=False):
        """With expects_outages, a request that fails is no error."""
        self.errors = []
        self._expects_outages = expects_outages
        # Chromium creates a socket below TMPDIR, and crashes if its path has more than about 100 bytes.
        self._profile = tempfile.mkdtemp(prefix="conclave-browser-", dir="/tmp")
        self._log = tempfile.TemporaryFile("w+", errors="replace")
        self._loaded = set()
        self._buffer = b""
        self._last_id = 0
        self._session = {}
        # Chromium reads descriptor 3 and writes descriptor 4. Its sandbox does not work in most containers.
        self._process = subprocess.Popen(
            ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >&2', "sh", program, "--headless", "--no-sandbox",
             "--remote-debugging-pipe", "--disable-gpu", "--disable-dev-shm-usage", "--disable-background-networking",
             "--disable-extensions", "--no-proxy-server", "--hide-scrollbars", "--disable-lcd-text",
             "--no-first-run", "--password-store=basic", f"--user-data-dir={self._profile}", "about:blank"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._log, bufsize=0, start_new_session=True,
            env={**os.environ, "TMPDIR": self._profile, "XDG_CONFIG_HOME": self._profile})

    def __enter__(self):
        with contextlib.ExitStack() as on_failure:
            on_failure.push(self)
            self._open_tab()
            on_failure.pop_all()
        return self

    def _open_tab(self):
        target = self.call("Target.createTarget", url="about:blank")
        self._session = self.call("Target.attachToTarget", flatten=True, **target)
        self.call("Runtime.enable")
        self.call("Log.enable")
        self.call("Page.enable")
        self.call("Page.setLifecycleEventsEnabled", enabled=True)
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        self.emulate(1280)

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        self._log.close()
        shutil.rmtree(self._profile, ignore_errors=True)

    def call(self, method, **parameters):
        self._last_id += 1
        session = {} if method.startswith("SystemInfo.") else self._session
        request = {"id": self._last_id, "method": method, "params": parameters, **session}
        self._process.stdin.write(json.dumps(request).encode() + b"\0")
        while True:
            message = self._read()
            if message.get("id") == self._last_id:
                check("error" not in message, f"{method}: {message.get('error')}")
                return message["result"]
            self._note(message)

    def visit(self, url):
        """Waits until the page has loaded, because an expression fails if its document is replaced meanwhile."""
        answer = self.call("Page.navigate", url=url)
        check("errorText" not in answer, f"cannot open {url}: {answer}")
        while answer["loaderId"] not in self._loaded:
            self._note(self._read())

    def _note(self, event):
        details = event.get("params", {})
        if details.get("name") == "load":
            self._loaded.add(details["loaderId"])
        entry = details.get("entry", {})
        if self._expects_outages and entry.get("source") == "network" and "/api/" in entry.get("url", ""):
            return
        if "exceptionDetails" in details or "error" in (details.get("type"), entry.get("level")):
            self.errors.append(details)

    def _read(self):
        while b"\0" not in self._buffer:
            chunk = self._process.stdout.read(1 << 20)
            if not chunk:
                self._log.seek(0)
                raise CheckFailed(f"the browser has ended:\n{self._log.read()[-4000:]}")
            self._buffer += chunk
        text, _, self._buffer = self._buffer.partition(b"\0")
        return json.loads(text)

    def emulate(self, width, scheme="light", motion="reduce", height=800, scale=1):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=scale, mobile=False)
        self.call("Emulation.setEmulatedMedia", features=[
            {"name": "prefers-color-scheme", "value": scheme}, {"name": "prefers-reduced-motion", "value": motion}])

    def evaluate(self, expression):
        """Also fails if the console has shown an error."""
        answer = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        check("exceptionDetails" not in answer, f"{expression}: {answer}")
        check(not self.errors, f"errors in the console: {self.errors[:3]}")
        return answer["result"].get("value")

    def wait(self, expression):
        try:
            return eventually(lambda: self.evaluate(expression), 120, expression, pause=0.1)
        except CheckFailed as failure:
            raise CheckFailed(f"{failure}\nthe page shows: {self.evaluate('document.body.innerText')!r}") from None

    def read(self, selector, pattern):
        """Waits until an element's text matches. Returns the match and its groups."""
        return self.wait(f"document.querySelector({json.dumps(selector)})?.textContent.match({json.dumps(pattern)})")

    def click(self, label):
        """Waits for an enabled button that has this text."""
        self._use_button(label, "click")

    def press(self, label):
        """Like click, but with the Enter key."""
        self._use_button(label, "focus")
        self.call("Input.dispatchKeyEvent", type="keyDown", key="Enter", text="\r", windowsVirtualKeyCode=13)

    def _use_button(self, label, method):
        self.wait(f"""[...document.querySelectorAll("button[aria-disabled=false]")]
            .some(button => button.textContent.includes({json.dumps(label)}) && !button.{method}())""")

    def screenshot(self, path, width, scheme):
        """The whole page, as a PNG."""
        self.emulate(width, scheme)
        height = self.evaluate("new Promise(requestAnimationFrame).then(() => document.body.offsetHeight)")
        self.emulate(width, scheme, height=height, scale=1.25)
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("Page.captureScreenshot")["data"]))
