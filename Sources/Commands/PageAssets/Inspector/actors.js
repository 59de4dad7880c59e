// The supervision tree. The inspector sorts and cuts it, so the page never holds more than a few hundred actors.

import { button, count, element, number } from "./dom.js";
import { alert, amount, bar, hint, pill, Source, span, text } from "./parts.js";

/** An address has room for this many. */
const MAXIMUM_TOGGLED = 200;
const LONG_MAILBOX = 10;

export class Actors {
  /** The actors that lead to the shown part of the tree. */
  #above = [];
  #toggled = [];

  /** A cluster has dozens of actors of its own, so its tree starts closed. */
  constructor(status, changed) {
    this.source = new Source("actors", () => status.data && {
      under: this.#above.at(-1)?.id, toggled: this.#toggled.join(), depth: status.data.cluster ? 1 : 2, limit: 25,
    }, changed);
  }

  #descend(above) {
    [this.#above, this.#toggled] = [above, []];
    this.source.restart();
  }

  #toggle(id) {
    const others = this.#toggled.filter(each => each !== id);
    this.#toggled = others.length < this.#toggled.length ? others : [...others, id].slice(-MAXIMUM_TOGGLED);
    this.source.load();
  }

  /** A closed branch shows the sums over all of its actors. */
  #row(actor, label, depth, scale, isSum = false) {
    const { mailbox, isMailboxCapped, messagesPerSecond: rate, restarts } = isSum ? actor.totals : actor;
    const { capacity, state, busySeconds, totals } = actor;
    const tone = actor.isStuck || isSum && totals.stuck > 0 ? "bad" : mailbox >= LONG_MAILBOX ? "gold" : "";
    const words = { waitingForWorker: "waits for a worker", suspended: "restarting" }[state] ?? state;
    const cell = (value, content, tone, share) => element("td", { class: value ? "figure" : "figure zero" },
      element("div", {}, element("span", {}, content), bar([[tone, Math.min(1, share || 0)]])));
    const limit = !isSum && capacity;
    const suffix = isMailboxCapped ? "+" : limit && mailbox ? ` of ${number(limit)}` : "";
    return element("tr", { class: tone },
      element("th", { scope: "row" }, element("div", {},
        Array.from({ length: depth }, () => element("i", { class: "guide" })),
        element("p", { class: "row" }, label,
          actor.type !== actor.name && text(actor.type, { class: "type" }),
          isSum && element("small", {}, `${count(totals.actors - 1, "actor")} below`),
          actor.isStuck ? pill("bad", `stuck for ${span(busySeconds)}`)
            : isSum && totals.stuck > 0 ? pill("bad", `${number(totals.stuck)} stuck`)
            : state !== "receiving" && pill("blue", words)))),
      cell(mailbox, mailbox === undefined ? "?" : number(mailbox) + suffix,
        tone || "learner", mailbox / (limit || scale.mailbox)),
      cell(rate, rate === undefined ? "–" : amount(rate), "blue", rate / scale.rate),
      element("td", { class: restarts ? "restarts" : "zero" }, number(restarts)));
  }

  #branch(actor, depth, scale) {
    const isOpen = actor.children.length > 0;
    const name = text(actor.name, { class: "name" });
    const label = actor.childCount === 0 ? element("span", { class: "leaf" }, name)
      : button(name, () => this.#toggle(actor.id), { class: "plain branch", "aria-expanded": isOpen });
    const omitted = actor.childCount - actor.children.length;
    return [
      this.#row(actor, label, depth, scale, actor.childCount > 0 && !isOpen),
      actor.children.map(child => this.#branch(child, depth + 1, scale)),
      isOpen && omitted > 0 && element("tr", {}, element("th", { colspan: 4 }, element("div", {},
        Array.from({ length: depth + 1 }, () => element("i", { class: "guide" })),
        button(`${number(omitted)} more`, () => this.#descend([...this.#above, actor]), { class: "plain more" })))),
    ];
  }

  view() {
    const { data, error } = this.source;
    const crumbs = this.#above.length > 0 && element("p", { class: "row crumbs" },
      button("All actors", () => this.#descend([])),
      this.#above.map((actor, index) =>
        button(text(actor.path), () => this.#descend(this.#above.slice(0, index + 1)))));
    if (!data) return [element("h2", {}, "Actors"), alert(error) ?? hint("Asking the actors…")];
    const { totals, top, urgent, refreshSeconds } = data;
    const scale = { mailbox: Math.max(LONG_MAILBOX, totals.mailbox), rate: Math.max(1, totals.messagesPerSecond) };
    const table = (kind, title, rows) => element("table", { class: kind },
      element("thead", {}, element("tr", {},
        [title, "Mailbox", "Messages/s", "Restarts"].map(name => element("th", { scope: "col" }, name)))),
      element("tbody", {}, rows));
    const pace = refreshSeconds >= 1.5 ? ` · read every ${span(refreshSeconds)}` : "";
    return [
      element("h2", {}, "Actors",
        element("small", {}, `${data.isTruncated ? "The first " : ""}${number(totals.actors)} in this process${pace}`)),
      element("div", {}, alert(error), urgent.length > 0 && table("urgent", "Stuck handlers and long mailboxes",
        urgent.map(actor => this.#row(actor, text(actor.path, { class: "name" }), 0, scale)))),
      element("div", {}, crumbs),
      table("tree", "Supervision tree", top.children.map(actor => this.#branch(actor, 0, scale))),
      this.source.pager(data.next),
    ];
  }
}
