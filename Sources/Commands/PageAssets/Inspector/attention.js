// Messages that were set aside and jobs that fail, with the buttons that change them.

import { button, count, element, number } from "./dom.js";
import { age, alert, due, hint, kindID, kindLabel, keyLink, pill, request, Source, text } from "./parts.js";

export const messageView = ({ messageJSON, bytes }) =>
  (messageJSON === undefined ? hint(`A message of ${number(bytes)} bytes`) : text(messageJSON, { class: "json" }));

export class Attention {
  /** The item and the path of the change that waits for a second click. */
  #doubted;
  #isBusy = false;
  #error;

  constructor(status, isReadable, draw) {
    Object.assign(this, { status, draw });
    this.messages = new Source("set-aside", () => isReadable() && { limit: 5 }, draw);
    this.jobs = new Source("jobs", () => isReadable() && { limit: 5 }, draw);
  }

  get total() { return (this.messages.data?.total ?? 0) + (this.jobs.data?.total ?? 0); }

  async #change(path, parameters) {
    [this.#doubted, this.#isBusy] = [undefined, true];
    this.draw();
    this.#error = await request(path, parameters, "POST").then(() => undefined, error => error.message);
    await Promise.all([this.messages.load(), this.jobs.load()]);
    this.#isBusy = false;
    this.draw();
  }

  #buttons(item, parameters, [retryLabel, retryPath], [removeLabel, question, removePath]) {
    if (!this.status.data?.allowsChanges) return false;
    // The second half of a double click would hit the row that has moved up.
    const change = path => !this.#isBusy && (event => { if (event.detail < 2) this.#change(path, parameters); });
    const doubt = value => () => {
      this.#doubted = value;
      this.draw();
    };
    const [retry, removal] = [retryPath, removePath].map(path => `${path} ${item}`);
    return element("p", { class: "row actions" }, this.#doubted === removal
      ? [button(question, change(removePath), { class: "bad" }), button("Keep", doubt(undefined))]
      : this.#doubted === retry
      ? [button(`Yes, ${retryLabel.toLowerCase()}`, change(retryPath), { class: "good" }),
        button("No", doubt(undefined))]
      : [button(retryLabel, doubt(retry), { class: "good" }), button(removeLabel, doubt(removal))]);
  }

  messageButtons({ id }) {
    return this.#buttons(`message ${id}`, { id }, ["Retry", "retry"], ["Discard", "Discard for good", "discard"]);
  }

  jobButtons({ kind, key }) {
    return this.#buttons(`job ${key}`, { kind, key },
      ["Run now", "retry-job"], ["Cancel", "Cancel the job", "cancel-job"]);
  }

  #message(message) {
    const { key, reason } = message;
    const kind = kindID(message.kind, message.isJob);
    return element("li", { class: "message" },
      element("div", {},
        element("p", { class: "row" },
          pill("gold", "set aside"), keyLink(kind, key, text(kindLabel(kind)), " ", text(key)), messageView(message)),
        element("p", { class: "error" }, text(reason))),
      this.messageButtons(message));
  }

  #job({ kind, key, starterKind, starterKey, attempts, error, runsOn, dueInSeconds, isCancelled, state }) {
    const waits = { paused: "paused until you run it", unreadable: "no server can read it" }[state];
    const next = isCancelled ? "cancelled"
      : waits ?? (runsOn ? `runs on server ${runsOn}` : `next one ${due(dueInSeconds)}`);
    return element("li", { class: "job" },
      element("div", {},
        element("p", { class: "row" },
          pill("vote", "failing job"), keyLink(kindID(kind, true), key, text(kind)), element("small", {}, "of"),
          keyLink(starterKind, starterKey, text(starterKind), " ", text(starterKey)),
          element("small", {}, `${count(attempts, "attempt")} · ${next}`)),
        element("p", { class: "error" }, text(error))),
      this.jobButtons({ kind, key }));
  }

  view() {
    const [messages, jobs] = [this.messages.data, this.jobs.data];
    const counts = this.total > 0 && messages && jobs
      && `${count(messages.total, "message")} set aside · ${count(jobs.total, "failing job")}`;
    const hasMajority = this.status.data.cluster.hasMajority;
    return [
      element("h2", {}, "Needs you", element("small", {}, counts, age(messages?.ageSeconds))),
      element("div", {}, alert(hasMajority ? this.#error ?? this.messages.error ?? this.jobs.error
        : "Without a majority, this server cannot read durable actors. The page shows what it has last read.")),
      messages && jobs && this.total === 0
        ? element("p", { class: "calm good" }, "No message is set aside, and no job is failing.")
        : element("div", {},
          element("ul", { class: "items" }, messages?.rows.map(message => this.#message(message))),
          element("div", {}, this.messages.pager(messages?.next)),
          element("ul", { class: "items" }, jobs?.rows.map(job => this.#job(job))),
          element("div", {}, this.jobs.pager(jobs?.next))),
    ];
  }
}
