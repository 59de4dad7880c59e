// Messages that were set aside and jobs that fail, with the buttons that change them.

import { ask } from "./dialog.js";
import { button, count, element, number } from "./dom.js";
import { age, alert, due, hint, kindID, kindLabel, keyLink, pill, request, Source, text } from "./parts.js";

export const messageView = ({ messageJSON, bytes }) =>
  (messageJSON === undefined ? hint(`A message of ${number(bytes)} bytes`) : text(messageJSON, { class: "json" }));

export class Attention {
  constructor(status, isReadable, draw) {
    this.status = status;
    this.messages = new Source("set-aside", () => isReadable() && { limit: 5 }, draw);
    this.jobs = new Source("jobs", () => isReadable() && { limit: 5 }, draw);
  }

  get total() { return (this.messages.data?.total ?? 0) + (this.jobs.data?.total ?? 0); }

  /** A button that shows the plan of a change, and then asks. */
  #button(name, path, target, dialog) {
    const act = async ({ parameters: { plan, "dry-run": dryRun } }) => {
      const report = await request(path, { ...target, plan, "dry-run": dryRun }, "POST");
      if (report.done) await Promise.all([this.messages.load(), this.jobs.load()]);
      return report;
    };
    const open = () => ask({ ...dialog, plansAtOnce: true, act, outcome: () => [] });
    return button(name, open, { class: dialog.tone === "good" ? "good" : undefined });
  }

  #row(...buttons) { return this.status.data?.allowsChanges && element("p", { class: "row actions" }, buttons); }

  messageButtons({ id }) {
    return this.#row(
      this.#button("Retry", "retry", { id }, {
        title: [`Retry message ${id}`], label: "Yes, retry", tone: "good", words: "The key gets the message again.",
      }),
      this.#button("Discard", "discard", { id }, {
        title: [`Discard message ${id}`], label: "Discard for good", tone: "bad", words: "No copy of the message is kept.",
      }));
  }

  jobButtons({ kind, key }) {
    return this.#row(
      this.#button("Run now", "retry-job", { kind, key }, {
        title: ["Run the job", kind, key], label: "Yes, run now", tone: "good",
        words: "This ends the job's pause, unless it waits for a failed server.",
      }),
      this.#button("Cancel", "cancel-job", { kind, key }, {
        title: ["Cancel the job", kind, key], label: "Cancel the job", tone: "bad",
        words: "An attempt that runs may still succeed.",
      }));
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
      element("div", {}, alert(hasMajority ? this.messages.error ?? this.jobs.error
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
