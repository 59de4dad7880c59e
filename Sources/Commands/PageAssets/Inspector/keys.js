// Finds a durable actor, and follows its state, its inbox and its jobs.

import { messageView } from "./attention.js";
import { count, element, number, render } from "./dom.js";
import { differences, fields } from "./json.js";
import {
  address, alert, clock, due, hint, keyAddress, kindID, kindLabel, kindParameter, pill, readAddress, Source, span, text,
  visible,
} from "./parts.js";
import { keyButtons, kindButtons } from "./repair.js";
import { Search } from "./search.js";
import { historyView, jobsView, troubles } from "./situation.js";

const MAXIMUM_FIELDS = 500;
/** The ids of the form's fields, which are also their names in the address. */
const FILTER = ["prefix", "where", "idle", "by"];
const input = id => document.getElementById(id);

/** The page's address decides what it shows. The forms only change the address. */
export class Keys {
  #select = document.getElementById("kind");
  #kinds = [];
  /** The kind and the key that the page's address names. */
  #shown;
  #revision;
  #fields;
  #changedPaths = new Set();
  /** Newest first. */
  #changes = [];
  #typing;

  constructor(attention, isReadable, draw) {
    Object.assign(this, { attention, draw });
    // A link to a search shows its results first. The form never moves while the user types in it.
    input("find").classList.toggle("linked", Boolean(readAddress().kind));
    const shown = () => this.#shown && { ...kindParameter(this.#shown.kind), key: this.#shown.key, limit: 20 };
    this.detail = new Source("key", () => isReadable() && shown(), data => {
      if (data) this.#take(data);
      draw();
    });
    this.search = new Search(isReadable, draw);
    this.#select.onchange = () => this.#go({ kind: this.#select.value });
    input("prefix").oninput = () => {
      clearTimeout(this.#typing);
      this.#typing = setTimeout(() => this.#go(this.#typed(), "replaceState"), 250);
    };
    const submit = (id, change) => input(id).form.addEventListener("submit", event => {
      event.preventDefault();
      this.#go({ ...this.#typed(), ...change() });
    });
    submit("prefix", () => ({ key: input("prefix").value }));
    submit("where", () => ({ count: undefined }));
    submit("by", () => ({ count: 1 }));
    window.addEventListener("hashchange", () => this.followAddress());
  }

  get showsKey() { return this.#shown !== undefined; }

  #typed() {
    const typed = FILTER.map(id => [id, id === "prefix" || input(id).value.trim() ? input(id).value : ""]);
    return { ...readAddress(), kind: this.#select.value, ...Object.fromEntries(typed) };
  }

  #go(place, method = "pushState") {
    history[method](null, "", address(place));
    this.followAddress(true);
  }

  /** Fills the menu. It starts with the kind in the address, or else with the one that has the most keys. */
  offer(rows) {
    this.#kinds = rows;
    this.#list(false);
  }

  #list(again) {
    const place = readAddress();
    const id = row => row && kindID(row.name, row.isJob);
    const largest = this.#kinds.toSorted((a, b) => a.isJob - b.isJob || b.keys - a.keys)[0];
    const kind = place.kind || this.#select.value || id(largest);
    if (!kind) return;
    render(this.#select, [...new Set([...this.#kinds.map(id), kind])].map(name =>
      element("option", { value: name }, visible(kindLabel(name)))));
    if (this.#select.value !== kind) this.#select.value = kind;
    this.search.follow({ ...place, kind }, again);
  }

  choose(kind) {
    this.#go({ kind });
    input("prefix").focus();
  }

  followAddress(again = false) {
    clearTimeout(this.#typing);
    const place = readAddress();
    const { kind, key } = place;
    for (const id of FILTER) input(id).value = place[id] ?? "";
    const shown = kind && key ? { kind, key } : undefined;
    const isOther = JSON.stringify(shown) !== JSON.stringify(this.#shown);
    if (isOther) {
      [this.#shown, this.#fields, this.#changes, this.#changedPaths] = [shown, undefined, [], new Set()];
      Object.assign(this.detail, { data: undefined, error: undefined });
      this.detail.restart();
    }
    this.#list(again);
    this.draw();
    if (isOther && shown) scrollTo(0, 0);
    else if (isOther) input("find").scrollIntoView({ block: "nearest" });
  }

  #take(report) {
    const { revision, stateJSON } = report;
    this.search.take(report);
    if (this.#fields && revision === this.#revision) return;
    const [old, current] = [this.#fields, fields(stateJSON ?? "")];
    [this.#revision, this.#fields] = [revision, current];
    if (!old) return;
    const found = differences(old, current);
    const note = words => [{ words }];
    const changes = old.size === 0 ? note("The state is stored.") : current.size === 0 ? note("The state is deleted.")
      : found.slice(0, 4);
    this.#changedPaths = new Set(found.map(({ path }) => path));
    this.#changes = [...changes.map(change => ({ time: clock(), ...change })), ...this.#changes].slice(0, 8);
  }

  listView() {
    return [this.search.view(), kindButtons(this.attention.status, this.#select.value)];
  }

  #item(item) {
    const { place, timer, dueInSeconds, intervalSeconds, failures, reason } = item;
    const facts = [
      dueInSeconds !== undefined && due(dueInSeconds),
      intervalSeconds && `every ${span(intervalSeconds)}`,
      failures > 0 && count(failures, "failure"),
    ];
    const [tone, label] = { waiting: ["blue", "waiting"], timer: ["learner", "timer"] }[place] ?? ["gold", "set aside"];
    return element("li", {},
      element("div", {},
        element("p", { class: "row" },
          pill(tone, label), timer !== undefined && text(timer, { class: "name" }),
          facts.some(Boolean) && element("small", {}, facts.filter(Boolean).join(" · ")), messageView(item)),
        reason !== undefined && element("p", { class: "error" }, text(reason))),
      place === "setAside" && this.attention.messageButtons(item));
  }

  #stateView({ isTyped }) {
    if (this.#fields.size === 0) return hint("This key has no stored state.");
    const value = content => text(content ?? "–", { class: "value" });
    return [
      element("dl", { class: "state" }, [...this.#fields].slice(0, MAXIMUM_FIELDS).map(([path, content]) =>
        element("div", { class: this.#changedPaths.has(path) ? "changed gold" : "" },
          element("dt", {}, text(path || "value")), element("dd", {}, value(content))))),
      this.#fields.size > MAXIMUM_FIELDS
        && hint(`${number(this.#fields.size - MAXIMUM_FIELDS)} more values. 'conclave inspect show' prints all.`),
      !isTyped && hint("This is the stored form, because this server has no type that reads it as it is."),
    ];
  }

  detailView() {
    if (!this.#shown) return [];
    const { data, error } = this.detail;
    const change = ({ time, words, path, from, to }) => element("li", {}, element("time", {}, time),
      words ?? element("span", {}, text(path), " ", text(`${from ?? "–"} → ${to ?? "–"}`, { class: "value" })));
    const trouble = data ? troubles(data) : [];
    const work = data && [
      jobsView(data, this.attention),
      data.inbox.total > 0 && [
        element("h4", {}, `Inbox and timers: ${number(data.inbox.total)}`),
        element("ul", { class: "items" }, data.inbox.rows.map(item => this.#item(item))),
      ],
      this.detail.pager(data.inbox.next),
    ];
    return [
      element("h3", { class: "row" },
        element("span", {}, text(kindLabel(this.#shown.kind)), " ", text(this.#shown.key)),
        data?.owner && element("small", {}, `on server ${data.owner}`),
        data && !error && pill("good live", "live"), trouble.map(words => pill("bad", words)),
        element("a", { class: "back", href: keyAddress(this.#shown.kind, undefined) }, "Back to the list")),
      alert(error),
      data && element("div", { class: trouble.length > 0 ? "trouble bad" : "" },
        historyView(data), trouble.length > 0 && work),
      data && keyButtons(this.attention.status, this.#shown.kind, data),
      data && element("div", { class: "halves" },
        element("div", {}, element("h4", {}, "State"), this.#stateView(data)),
        element("div", {}, element("h4", {}, "Changes"), this.#changes.length === 0
          ? hint("None since you opened this key.")
          : element("ol", { class: "lines changes" }, this.#changes.map(change)))),
      trouble.length === 0 && work,
    ];
  }
}
