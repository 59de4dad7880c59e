// Finds keys by their content and age, and counts them by a field.

import { button, count, element, number } from "./dom.js";
import { alert, hint, kindParameter, request, text } from "./parts.js";

const PAGE_KEYS = 24;
const MAXIMUM_VALUES = 1000;

/** Splits at the spaces between conditions, but not at those in quotes or around a comparison. */
export const conditions = line =>
  line.match(/(?:"(?:[^"\\]|\\.)*"|\s+[=!<>]+\s*|\S)+/g) ?? [];

const typed = id => document.getElementById(id).value.trim();

export class Search {
  /** The parameters of the search that the page shows. */
  #asked;
  #found;
  #error;
  /** The values of `after` that have led to this page. */
  #trail = [];
  #ticket = 0;

  /** `subject` returns the chosen kind and prefix, and `chip` the link to a key. */
  constructor(subject, chip, draw) {
    Object.assign(this, { subject, chip, draw });
  }

  /** Whether its result replaces the plain list of keys. */
  get isActive() { return this.#asked !== undefined; }

  clear() {
    this.#ticket++;
    this.#asked = undefined;
  }

  #start(isCount) {
    const { kind, prefix } = this.subject();
    const filter = { prefix, where: conditions(typed("where")), idle: typed("idle") || undefined };
    const own = isCount ? { by: typed("by") || undefined } : { order: "any" };
    this.#asked = { isCount, parameters: { ...kindParameter(kind), ...filter, ...own } };
    this.#load([]);
  }

  /** An answer may cover only a part of the keys, so this asks until the page is full or the search has ended. */
  async #load(trail) {
    const ticket = ++this.#ticket;
    const { isCount, parameters } = this.#asked;
    [this.#trail, this.#found, this.#error] = [trail, undefined, undefined];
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
        found.unknownAge += part.unknownAge;
        found.next = part.next;
      } while (found.next !== undefined && found.rows.length < PAGE_KEYS);
      this.#found = found;
    } catch (error) {
      if (ticket !== this.#ticket) return;
      this.#error = error.message;
    }
    this.draw();
  }

  #form() {
    const input = (id, label, placeholder, isCount) => element("input", {
      id, type: "search", "aria-label": label, placeholder, maxlength: 1000, autocomplete: "off",
      autocapitalize: "off", spellcheck: "false",
      onkeydown: event => { if (event.key === "Enter") this.#start(isCount); },
    });
    return element("div", { class: "row search" },
      input("where", "Conditions", "step=charging total>100", false), input("idle", "Idle for", "Idle for: 1h", false),
      button("Filter", () => this.#start(false)),
      input("by", "Field to count by", "By: step", true), button("Count", () => this.#start(true)));
  }

  #keysView({ rows, next }) {
    const turn = trail => () => this.#load(trail);
    return [
      rows.length > 0 ? element("p", { class: "row chips" }, rows.toSorted().map(this.chip)) : hint("No key matches."),
      (next !== undefined || this.#trail.length > 0) && element("p", { class: "row pager" },
        button("Previous", this.#trail.length > 0 && turn(this.#trail.slice(0, -1))),
        element("small", {}, `page ${this.#trail.length + 1}`),
        button("Next", next !== undefined && turn([...this.#trail, next]))),
    ];
  }

  #countsView({ counts, keys }) {
    const { by, where } = this.#asked.parameters;
    const narrow = value => () => {
      const condition = `${by}=${/^[^"].*\s/.test(value) ? JSON.stringify(value) : value}`;
      document.getElementById("where").value = [...where, condition].join(" ");
      this.#start(false);
    };
    return [
      hint(count(keys, "key")),
      element("p", { class: "row counts" }, [...counts].sort((a, b) => b[1] - a[1]).map(([value, amount]) =>
        button([text(value), `: ${number(amount)}`], narrow(value)))),
    ];
  }

  view() {
    const found = this.#found;
    return element("div", { id: "search" }, this.#form(), this.isActive && [
      alert(this.#error),
      !found && !this.#error && hint("Searching…"),
      found && (this.#asked.isCount ? this.#countsView(found) : this.#keysView(found)),
      found?.unknownAge > 0 && hint(`Left out: ${count(found.unknownAge, "matching key")} of unknown age. `
        + "Their last turns were before the upgrade from release 0.3.0, which is more recent than the idle time."),
    ]);
  }
}
