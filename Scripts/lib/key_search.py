"""Checks the inspector's filters and counts, and what it shows of one key, during demo-shop."""

import json
import re
from collections.abc import Callable

from browser import Browser
from cluster import check, say


def fill(browser: Browser, **fields: str) -> None:
    for name, value in fields.items():
        browser.evaluate(f"document.getElementById('{name}').value = {json.dumps(value)}")


def find_orders(browser: Browser, inspect: Callable[..., str]) -> None:
    """The shop must be frozen. Orders that have been shipped stay so, and each seventh order fails."""
    shipped = inspect("keys", "order", "--where", "step=shipped", "--idle", "1ms", "--all").split()
    check("1" in shipped and "7" not in shipped, f"the shipped orders are {shipped}")
    check(inspect("keys", "order", "--where", "step=shipped", "--idle", "1h") == "", "an order is an hour old")
    check(re.search(r"shipped +\d+", inspect("count", "order", "--by", "step")) is not None, "the count lacks a step")
    check("chargeKey" in inspect("keys", "order", "--where", "stpe=shipped", code=1), "the error names no fields")
    found = inspect("keys", "customer", "--where", "since>2001-01-01", "--where", "spent<19.99", "--json")
    check("ann" in json.loads(found)["rows"], f"a date and a Decimal find {found}")

    browser.click("order")
    fill(browser, where="", idle="1ms", by="step")
    browser.click("Count")
    browser.click("shipped: ")
    browser.read("#search tbody", '"shipped"')
    check(browser.evaluate("document.getElementById('where').value") == "step=shipped", "a count sets no filter")
    fill(browser, where='step = shipped item!="a b"', idle="1h")
    browser.click("Filter")
    browser.read("#search", "No key matches")
    browser.click("order")
    say("ok: the command and the page found and counted orders by their step and age")


def show_situation(browser: Browser, inspect: Callable[..., str]) -> None:
    """Call this while the customer's message is set aside."""
    shown = inspect("show", "customer", "ann")
    for pattern in (r"last turn: \d+ \w+ ago \(\d{4}-", r"last error.*no credit for 19\.99", r"greeting.*mailbox"):
        check(re.search(pattern, shown) is not None, f"{pattern} is not in: {shown}")
    check("greeting" in inspect("jobs", "customer", "ann"), "the command does not list the jobs of a key")
    browser.evaluate("location.hash = 'kind=customer&key=ann'")
    browser.read("#key .history", r"Last turn \d+ \w+ ago.*Last error.*no credit for 19\.99")
    browser.read("#key .jobs", r"greeting\d+ attempts.*on server \d.*mailbox of ann")
    browser.evaluate("document.querySelector('#key .jobs a').click()")
    browser.read("#key .history", "Started by customer ann")
    browser.evaluate("document.querySelector('#key .history a').click()")
    browser.read("#key .history", "Last turn")
    say("ok: a key shows its last turn, its last error and its job, and the job links to it")
