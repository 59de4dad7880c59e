"""The part of Scripts/scenarios/inspector about plots, actors in trouble, and nginx."""

import base64
import contextlib
import http.client
import os
import shutil
import signal
import subprocess
import tempfile
import urllib.parse
from collections.abc import Callable, Iterator
from pathlib import Path

from browser import Browser
from cluster import check, eventually, free_base_port, say, skip_missing
from crowd import crowd, get_json
from inspector_password import PASSWORD, logged_in
from server import Server

PATIENCE = 120

# All but `proxy_pass` only keeps nginx in the foreground, on loopback and in its folder.
NGINX = """
daemon off; master_process off; pid nginx.pid; error_log stderr;
events {{}}
http {{
    access_log off; client_body_temp_path body; proxy_temp_path proxy;
    fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    server {{ listen 127.0.0.1:{port}; root empty; location {prefix} {{ proxy_pass {target}; }} }}
}}
"""


def inspect(binary: str, *words: str, code: int = 0) -> str:
    result = subprocess.run([binary, "inspect", *words], capture_output=True, text=True, timeout=PATIENCE)
    check(result.returncode == code, f"{words} exits with {result.returncode}: {result.stderr}")
    return result.stdout + result.stderr


def see_plots(browser: Browser, inspect_shop: Callable[..., str]) -> None:
    for title in ("Durable turns/s", "Latency of turns", "Failures in 5 min", "Memory"):
        browser.wait(f"""Boolean(document.querySelector('[data-tile="{title}"] .line'))""")
    check(" ms " in inspect_shop("history"), "the command shows no latency")
    browser.read("#tree .library", r"\d+ actors of Conclave itself")
    check("consensus" not in browser.read("#tree", ".*")[0] + inspect_shop("actors"), "Raft's actors are not collapsed")
    browser.click("of Conclave itself")
    browser.read("#tree", "consensus")
    browser.click("of Conclave itself")
    say("ok: the page plots turns, latency, failures and memory, and collapses the library's actors")


def lose_majority(url: str, others: list[int], inspect_shop: Callable[..., str]) -> None:
    """Pauses the servers with these pids."""
    with contextlib.ExitStack() as stack:
        for pid in others:
            stack.callback(os.kill, pid, signal.SIGCONT)
            os.kill(pid, signal.SIGSTOP)
        eventually(lambda: not get_json(url + "api/status")["cluster"]["hasMajority"], PATIENCE, "no majority", 0.2)
        for words in ([], ["cluster"], ["--json"], ["cluster", "--json"], ["kinds"]):
            check("majority" in inspect_shop(*words, code=69), f"{words} does not name the cause")
        check("NO majority" in inspect_shop("cluster", code=69), "the report is missing")
        inspect_shop("actors")
    say("ok: without a majority, the command exits with 69")


def see_trouble(browser: Browser, program: str, binary: str) -> None:
    with crowd(program, 100_000, PASSWORD) as load:
        load.ask("trouble")
        browser.visit(logged_in(load.url))
        browser.read("#trouble", r"/guests/grump.*failed \d+ times.*Upset.*/guests/shy\\u200b.*mailbox full")
        check(browser.evaluate("document.querySelector('#trouble').getBoundingClientRect().bottom < innerHeight"),
              "the trouble is not on the first screen")
        browser.evaluate("document.querySelector('#actor-search').focus()")
        browser.call("Input.insertText", text="GUEST-7777")
        browser.read("#tree", "11 found.*/guests/guest-7777Guest")
        browser.evaluate("""document.querySelector('#actor-search').value = ''; {
            const menu = document.querySelector('#sort'); menu.value = 'restarts'; menu.onchange() }""")
        browser.read("#tree .tree tbody", "^/guests/grump")
        browser.visit("about:blank")
        port = str(urllib.parse.urlsplit(load.url).port)
        screen = "\n".join(inspect(binary, "-p", port).splitlines()[:24])
        check(all(part in screen for part in ("/guests/grump", "FAILING", "shy\\u200b", "FULL")), screen)
        check("found 11\n" in inspect(binary, "-p", port, "actors", "--search", "guest-7777"), "the search fails")
    say("ok: a crashing actor and a small full mailbox are on the first screen; actors can be searched and sorted")


@contextlib.contextmanager
def nginx(program: str, port: int, prefix: str, target: str) -> Iterator[None]:
    with tempfile.TemporaryDirectory(prefix="conclave-nginx-") as folder:
        Path(folder, "nginx.conf").write_text(NGINX.format(port=port, prefix=prefix, target=target))
        with Server([program, "-e", "stderr", "-p", folder, "-c", "nginx.conf"], Path(folder, "nginx.log")) as server:

            def listens() -> bool:
                server.check_alive()
                return Path(folder, "nginx.pid").exists()

            eventually(listens, PATIENCE, "nginx listens")
            yield


def use_proxy(browser: Browser, url: str, password: str, ask: Callable[..., str]) -> None:
    browser.visit(url.replace("//", f"//me:{password}@"))
    browser.read("#tree", "guests")
    # A POST has an Origin. This refusal comes after the checks of access.
    refusal = browser.evaluate("""import("./parts.js").then(({ request }) => request("retry", { id: 1 }, "POST"))
        .catch(error => error.message)""")
    check("only reads" in refusal, f"a change gets: {refusal}")
    browser.visit("about:blank")
    check("guest-1" in ask("--url", url, "actors"), "the command does not show the actors")
    check("only reads" in ask("--url", url, "retry", "1", code=1), "the command does not show the refusal")
    credentials = {"Authorization": "Basic " + base64.b64encode(f"me:{password}".encode()).decode()}
    for headers, expected in (({**credentials, "Origin": "http://other.test"}, 403), ({"Host": "other.test"}, 401)):
        check(status(url + "api/status", headers) == expected, f"{list(headers)} does not get {expected}")


def status(url: str, headers: dict[str, str]) -> int:
    parts = urllib.parse.urlsplit(url)
    with contextlib.closing(http.client.HTTPConnection(parts.netloc, timeout=PATIENCE)) as connection:
        connection.request("GET", parts.path, headers=headers)
        return connection.getresponse().status


def behind_nginx(browser: Browser, program: str, binary: str) -> None:
    proxy = shutil.which("nginx") or shutil.which("/usr/sbin/nginx")
    if not proxy:
        return skip_missing("the inspector behind a proxy", "nginx")
    password = os.urandom(16).hex()
    with tempfile.NamedTemporaryFile("w") as file:
        print(password, file=file, flush=True)

        def ask(*words: str, code: int = 0) -> str:
            return inspect(binary, "--password-file", file.name, *words, code=code)

        # With a slash at the end of its target, nginx removes the prefix.
        for prefix, slash in (("/", "/"), ("/shop/inspector/", "/"), ("/shop/inspector/", "")):
            port = free_base_port(1)
            url = f"http://127.0.0.1:{port}{prefix}"
            with crowd(program, 10, password, url) as load, nginx(proxy, port, prefix, load.url[:-1] + slash):
                use_proxy(browser, url, password, ask)
                ask("--url", f"http://127.0.0.1:{port}/other/", "history", code=69)
                load.process.kill()
                load.process.wait()
                ask("--url", url, "history", code=69)
    say("ok: the page and the command work behind nginx, also below a prefix, and other sites are refused")
