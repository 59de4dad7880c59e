// Finds a durable actor, and follows its state, its inbox and its jobs.

import { messageView } from "./attention.js";
import { count, element, number, render } from "./dom.js";
import {
  alert, clock, due, hint, keyAddress, keyLink, kindID, kindLabel, kindParameter, pill, Source, span, text, visible,
} from "./parts.js";
import { keyButtons, kindButtons } from "./repair.js";
import { Search } from "./search.js";
import { historyView, jobsView } from "./situation.js";

const MAXIMUM_FIELDS = 500;

/** The path and the text of each value. `JSON.parse` would round large integers and decimals. */
export function fields(json) {
  const tokens = json.match(/"(?:[^"\\]|\\.)*"|[{}[\]]|[^\s"{}[\],:]+/g) ?? [];
  const found = new Map();
  let next = 0;
  const read = path => {
    const token = tokens[next++];
    const end = { "{": "}", "[": "]" }[token];
    if (end !== "}" && end !== "]") return found.set(path, token);
    if (tokens[next] === end) found.set(path, token + end);
    for (let index = 0; next < tokens.length && tokens[next] !== end; index++) {
      const name = end === "]" ? index : tokens[next++];
      const isPlain = /^"[a-z_]\w*"$/i.test(name);
      read(isPlain ? `${path}${path && "."}${name.slice(1, -1)}` : `${path}[${name}]`);
    }
    next++;
  };
  read("");
  return found;
}

export class Keys {
  #select = document.getElementById("kind");
  #input = document.getElementById("prefix");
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
    // The list reads all keys of its kind, so it is loaded only on request.
    this.list = new Source("keys",
      () => isReadable() && this.#select.value
        && { ...kindParameter(this.#select.value), prefix: this.#input.value, limit: 24 },
      draw, { isLive: false });
    const shown = () => this.#shown && { ...kindParameter(this.#shown.kind), key: this.#shown.key, limit: 20 };
    this.detail = new Source("key", () => isReadable() && shown(), data => {
      if (data) this.#take(data);
      draw();
    });
    this.search = new Search(
      () => ({ kind: this.#select.value, prefix: this.#input.value }), key => this.#chip(key), draw);
    this.#select.onchange = () => this.#relist();
    this.#input.oninput = () => {
      clearTimeout(this.#typing);
      this.#typing = setTimeout(() => this.#relist(), 250);
    };
    this.#input.form.onsubmit = event => {
      event.preventDefault();
      if (this.#input.value) location.hash = keyAddress(this.#select.value, this.#input.value);
      this.#relist();
    };
    window.addEventListener("hashchange", () => {
      this.followAddress();
      document.getElementById("key").scrollIntoView({ block: "nearest" });
    });
  }

  /** Fills the menu. It starts with the kind in the address, or else with the one that has the most keys. */
  offer(rows) {
    const kinds = rows.map(row => ({ ...row, name: kindID(row.name, row.isJob) }));
    const old = this.#select.value;
    render(this.#select, kinds.map(({ name }) => element("option", { value: name }, visible(kindLabel(name)))));
    const largest = kinds.filter(kind => !kind.isJob).sort((a, b) => b.keys - a.keys)[0] ?? kinds[0];
    const wanted = [old, this.#shown?.kind, largest?.name].find(name => kinds.some(kind => kind.name === name)) ?? "";
    if (this.#select.value !== wanted) this.#select.value = wanted;
    if (wanted !== old) this.#relist();
  }

  choose(kind) {
    [this.#select.value, this.#input.value] = [kind, ""];
    this.#relist();
    this.#input.focus();
  }

  /** For another kind or prefix. */
  #relist() {
    this.search.clear();
    this.list.restart();
  }

  followAddress() {
    const { kind: name, job, key } = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
    const kind = kindID(job ?? name, job !== undefined);
    this.#shown = kind && key ? { kind, key } : undefined;
    [this.#fields, this.#changes, this.#changedPaths] = [undefined, [], new Set()];
    Object.assign(this.detail, { data: undefined, error: undefined });
    this.detail.restart();
    if (this.#shown && this.#select.value && this.#select.value !== kind) {
      [this.#select.value, this.#input.value] = [kind, ""];
      this.#relist();
    }
    this.draw();
  }

  /** Compares only if the stored bytes differ, because each decoding may give a set another order. */
  #take({ revision, stateJSON }) {
    if (this.#fields && revision === this.#revision) return;
    const [old, current] = [this.#fields, fields(stateJSON ?? "")];
    if (stateJSON === undefined) current.clear();
    [this.#revision, this.#fields] = [revision, current];
    if (!old) return;
    const paths = [...new Set([...current.keys(), ...old.keys()])].filter(path => old.get(path) !== current.get(path));
    const note = words => [{ words }];
    const changes = old.size === 0 ? note("The state is stored.") : current.size === 0 ? note("The state is deleted.")
      : paths.slice(0, 4).map(path => ({ path, from: old.get(path), to: current.get(path) }));
    this.#changedPaths = new Set(paths);
    this.#changes = [...changes.map(change => ({ time: clock(), ...change })), ...this.#changes].slice(0, 8);
  }

  #chip(key) {
    const kind = this.#select.value;
    const link = keyLink(kind, key, text(key));
    link.attributes["aria-current"] = this.#shown?.kind === kind && this.#shown.key === key;
    return link;
  }

  listView() {
    const { data, error } = this.list;
    const chip = key => this.#chip(key);
    return this.search.isActive ? this.search.view() : [
      this.search.view(),
      alert(error),
      data && (data.rows.length > 0
        ? element("p", { class: "row chips" }, data.rows.map(chip)) : hint("No key starts with this text.")),
      this.list.pager(data?.next),
      kindButtons(this.attention.status, this.#select.value),
    ];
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
    return [
      element("h3", { class: "row" },
        element("span", {}, text(kindLabel(this.#shown.kind)), " ", text(this.#shown.key)),
        data && (data.owner ? element("small", {}, `on server ${data.owner}`) : pill("bad", "on no server")),
        data && !error && pill("good live", "live")),
      alert(error),
      data && historyView(data),
      data && keyButtons(this.attention.status, this.#shown.kind, data),
      data && element("div", { class: "halves" },
        element("div", {}, element("h4", {}, "State"), this.#stateView(data)),
        element("div", {}, element("h4", {}, "Changes"), this.#changes.length === 0
          ? hint("None since you opened this key.")
          : element("ol", { class: "lines changes" }, this.#changes.map(change)))),
      data && [
        element("h4", {}, `Inbox and timers${data.inbox.total > 0 ? `: ${number(data.inbox.total)}` : ""}`),
        data.inbox.total === 0 ? hint("Nothing waits.")
          : element("ul", { class: "items" }, data.inbox.rows.map(item => this.#item(item))),
        this.detail.pager(data.inbox.next),
        jobsView(data, this.attention),
      ],
    ];
  }
}
