// Finds keys by their content and age, and counts them by a field.

import { button, count, element, number } from "./dom.js";
import { fields } from "./json.js";
import { address, alert, hint, keyLink, kindParameter, pill, readAddress, request, span, text } from "./parts.js";
import { troubles } from "./situation.js";

const PAGE_KEYS = 24;
const MAXIMUM_VALUES = 1000;
const MAXIMUM_COLUMNS = 12;
/** More than a cell shows. */
const CELL_CHARACTERS = 200;

/** The outermost field of a path. */
const column = path => path.match(/^(?:\["(?:[^"\\]|\\.)*"\]|\[\d+\]|\w*)/)[0];

/** The first values of each outermost field. An enum's case without a payload is only its name. */
function cells(json) {
  const parts = new Map();
  for (const [path, content] of fields(json)) {
    const name = column(path);
    const inner = path.slice(name.length).replace(/^(\[\d+\])*\.?/, "");
    if (!parts.has(name)) parts.set(name, []);
    parts.get(name).push(!inner ? content : content === "{}" ? inner : `${inner}: ${content}`);
  }
  return new Map([...parts].map(([name, values]) => [name, values.join(", ").slice(0, CELL_CHARACTERS)]));
}

export class Search {
  /** The kind and the filter of the search that the page shows, as in its address. */
  #asked;
  #found;
  #error;
  /** The report and the fields of each listed key. */
  #details = new Map();
  /** The values of `after` that have led to this page. */
  #trail = [];
  #ticket = 0;

  constructor(isReadable, draw) {
    Object.assign(this, { isReadable, draw });
  }

  /** A search may read all keys of its kind, so the same one is repeated only with `again`. */
  follow({ kind, prefix, where, idle, by, count: isCount }, again) {
    const asked = { kind, prefix, where, idle, by, isCount };
    if (!again && JSON.stringify(asked) === JSON.stringify(this.#asked)) return;
    this.#asked = asked;
    this.load([]);
  }

  /** Updates the row of a key. */
  take(report) {
    this.#details.set(report.key, { report, values: cells(report.stateJSON ?? "") });
  }

  /** An answer may cover only a part of the keys, so this asks until the page is full or the search has ended. */
  async load(trail = this.#trail) {
    const ticket = ++this.#ticket;
    [this.#trail, this.#found, this.#error, this.#details] = [trail, undefined, undefined, new Map()];
    if (!this.#asked?.kind || !this.isReadable() || document.hidden) return;
    const { kind, isCount, by, ...filter } = this.#asked;
    const parameters = { ...kindParameter(kind), ...filter, by: isCount && by };
    this.draw();
    const found = { rows: [], counts: new Map(), keys: 0, unknownAge: 0, next: trail.at(-1) };
    try {
      do {
        const page = { after: found.next, limit: isCount ? undefined : PAGE_KEYS - found.rows.length };
        const part = await request(isCount ? "count" : "keys", { ...parameters, ...page });
        if (ticket !== this.#ticket) return;
        if (!isCount) found.rows.push(...part.rows);
        else for (const { value, keys } of part.rows) found.counts.set(value, keys + (found.counts.get(value) ?? 0));
        if (found.counts.size > MAXIMUM_VALUES) throw new Error("The field has too many different values.");
        found.keys += part.keys ?? 0;
        found.unknownAge += part.unknownAge ?? 0;
        found.next = part.next;
      } while (found.next !== undefined && found.rows.length < PAGE_KEYS);
      this.#found = found;
      this.draw();
      for (const key of found.rows.sort()) {
        const report = await request("key", { ...kindParameter(kind), key, limit: 1 });
        if (ticket !== this.#ticket) return;
        this.take(report);
      }
    } catch (error) {
      if (ticket !== this.#ticket) return;
      this.#error = error.message;
    }
    this.draw();
  }

  /** The fields that the filter names come first. */
  #columns(keys) {
    const paths = new Set(keys.flatMap(key => [...this.#details.get(key)?.values.keys() ?? []]));
    const named = new Set(this.#asked.where?.match(/\w+/g));
    return [...paths].sort((a, b) => named.has(b) - named.has(a)).slice(0, MAXIMUM_COLUMNS);
  }

  #row(key, columns) {
    const { report, values } = this.#details.get(key) ?? {};
    const moment = report?.lastTurn ?? report?.job?.started;
    const trouble = report && troubles(report)[0];
    return element("tr", { "aria-current": readAddress().key === key },
      element("th", { scope: "row" }, keyLink(this.#asked.kind, key, text(key)), " ", trouble && pill("gold", trouble)),
      element("td", { title: moment?.date }, moment ? span(moment.secondsAgo) : "–"),
      columns.map(name => element("td", {}, text(values?.get(name) ?? "", { class: "value" }))));
  }

  #keysView({ rows, next }) {
    const turn = trail => () => this.load(trail);
    const columns = this.#columns(rows);
    const heads = ["key", kindParameter(this.#asked.kind).job ? "age" : "idle for", ...columns];
    return [
      rows.length === 0 ? hint("No key matches.") : element("div", { class: "results" }, element("table", {},
        element("thead", {}, element("tr", {}, heads.map(name => element("th", { scope: "col" }, text(name))))),
        element("tbody", {}, rows.map(key => this.#row(key, columns))))),
      (next !== undefined || this.#trail.length > 0) && element("p", { class: "row pager" },
        button("Previous", this.#trail.length > 0 && turn(this.#trail.slice(0, -1))),
        element("small", {}, `page ${this.#trail.length + 1}`),
        button("Next", next !== undefined && turn([...this.#trail, next]))),
    ];
  }

  #countsView({ counts, keys }) {
    const { kind, by, where = "" } = this.#asked;
    const narrow = value => () => {
      const condition = `${by}=${/^(?!").*[\s=<>',;&|]/.test(value) ? JSON.stringify(value) : value}`;
      location.hash = address({ ...readAddress(), kind, where: `${where} ${condition}`.trim(), count: undefined });
    };
    return [
      hint(count(keys, "key")),
      element("p", { class: "row counts" }, [...counts].sort((a, b) => b[1] - a[1]).map(([value, amount]) =>
        button([text(value), `: ${number(amount)}`], narrow(value)))),
    ];
  }

  view() {
    const found = this.#found;
    return element("div", { id: "search" }, this.#asked?.kind && [
      alert(this.#error),
      !found && !this.#error && hint("Searching…"),
      found && (this.#asked.isCount ? this.#countsView(found) : this.#keysView(found)),
      found?.unknownAge > 0 && hint(`Left out: ${count(found.unknownAge, "matching key")} of unknown age. `
        + "Their last turns were before the cluster began to store such times, less than the idle time ago."),
    ]);
  }
}
