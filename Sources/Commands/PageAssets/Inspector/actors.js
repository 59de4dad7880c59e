// The supervision tree. The inspector sorts and cuts it, so the page never holds more than a few hundred actors.

import { button, count, element, number } from "./dom.js";
import { alert, amount, bar, hint, pill, Source, span, text } from "./parts.js";

/** An address has room for this many. */
const MAXIMUM_TOGGLED = 200;
const LONG_MAILBOX = 10;

const isTroubled = actor => actor.isStuck || actor.isFailing || actor.isFull;

const table = (kind, title, rows) => element("table", { class: kind },
  element("thead", {}, element("tr", {},
    [title, "Mailbox", "Messages/s", "Restarts"].map(name => element("th", { scope: "col" }, name)))),
  element("tbody", {}, rows));

/** For a closed branch, also the troubles of the actors below it. */
function pills(actor, isSum) {
  const { state, totals } = actor;
  const troubles = [
    [actor.isStuck, `stuck for ${span(actor.busySeconds)}`, totals.stuck, "stuck"],
    [actor.isFailing, `failed ${count(actor.failures?.count, "time")}`, totals.failing, "failing"],
    [actor.isFull, "mailbox full", totals.full, "full"],
  ].map(([isOwn, own, sum, word]) => (isOwn ? own : isSum && sum > 0 && `${number(sum)} ${word}`)).filter(Boolean);
  const words = { waitingForWorker: "waits for a worker", suspended: "restarting" }[state] ?? state;
  return [troubles.map(each => pill("bad", each)), state !== "receiving" && !actor.isStuck && pill("blue", words)];
}

export class Actors {
  /** The actors that lead to the shown part of the tree. */
  #above = [];
  #toggled = [];
  #showsLibrary = false;
  #search = document.getElementById("actor-search");
  #sort = document.getElementById("sort");
  #typing;

  constructor(changed) {
    // A search reads all actors of a scan, so it is repeated only for the next scan.
    const pauseMs = () => (this.source.data?.matches === undefined ? 1000 : 1000 * this.source.data.refreshSeconds);
    this.source = new Source("actors", () => ({
      under: this.#above.at(-1)?.id, toggled: this.#toggled.join(), depth: 2, limit: 25,
      library: Number(this.#showsLibrary), search: this.#search.value, sort: this.#sort.value || undefined,
    }), changed, { pauseMs });
    this.#sort.onchange = () => this.source.restart();
    this.#search.oninput = () => {
      clearTimeout(this.#typing);
      this.#typing = setTimeout(() => this.source.restart(), 250);
    };
  }

  get #scale() {
    const { mailbox, messagesPerSecond } = this.source.data.totals;
    return { mailbox: Math.max(LONG_MAILBOX, mailbox), rate: Math.max(1, messagesPerSecond) };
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
    const { capacity, failures, totals } = actor;
    const isBad = isTroubled(actor) || isSum && totals.stuck + totals.failing + totals.full > 0;
    const tone = isBad ? "bad" : mailbox >= LONG_MAILBOX ? "gold" : "";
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
          actor.isLibrary && pill("", "Conclave"),
          pills(actor, isSum),
          failures && element("span", { class: "error" },
            `${span(failures.ageSeconds)} ago: `, text(failures.error))))),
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

  #list(actors) { return actors.map(actor => this.#row(actor, text(actor.path, { class: "name" }), 0, this.#scale)); }

  /** For the top of the page. Empty if all is well. */
  troubleView() {
    const actors = this.source.data?.urgent.filter(isTroubled) ?? [];
    return actors.length > 0 && table("urgent", "Actors in trouble", this.#list(actors));
  }

  titleView() {
    if (!this.source.data) return "Actors";
    const { totals, isTruncated, refreshSeconds } = this.source.data;
    const pace = refreshSeconds >= 1.5 ? ` · read every ${span(refreshSeconds)}` : "";
    return ["Actors",
      element("small", {}, `${isTruncated ? "The first " : ""}${number(totals.actors)} in this process${pace}`)];
  }

  view() {
    const { data, error } = this.source;
    const crumbs = this.#above.length > 0 && element("p", { class: "row crumbs" },
      button("All actors", () => this.#descend([])),
      this.#above.map((actor, index) =>
        button(text(actor.path), () => this.#descend(this.#above.slice(0, index + 1)))));
    if (!data) return alert(error) ?? hint("Asking the actors…");
    const { top, matches, collapsed } = data;
    const long = data.urgent.filter(actor => !isTroubled(actor));
    const toggleLibrary = () => {
      this.#showsLibrary = !this.#showsLibrary;
      this.#descend([]);
    };
    const library = collapsed > 0 ? `${count(collapsed, "actor")} of Conclave itself` : "Actors of Conclave itself";
    return [
      element("div", {}, alert(error), long.length > 0 && table("urgent", "Long mailboxes", this.#list(long))),
      element("div", {}, crumbs),
      matches === undefined
        ? table("tree", "Supervision tree", top.children.map(actor => this.#branch(actor, 0, this.#scale)))
        : table("tree", `${number(matches)} found`, this.#list(top.children)),
      element("p", { class: "library" },
        button(library, toggleLibrary, { class: "plain branch", "aria-expanded": this.#showsLibrary })),
      this.source.pager(data.next),
    ];
  }
}
