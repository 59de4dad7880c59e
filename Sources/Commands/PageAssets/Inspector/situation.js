// What the view of a key shows besides its state and its inbox: its last turn, its last error and its jobs.

import { count, element, number } from "./dom.js";
import { due, hint, keyLink, kindID, pill, span, text } from "./parts.js";

const ago = ({ date, secondsAgo }) => element("time", { datetime: date, title: date }, `${span(secondsAgo)} ago`);

/** What keeps a key from making progress, in a few words each. */
export function troubles({ owner, inbox, job, jobs }) {
  const allJobs = job ? [job] : jobs?.rows ?? [];
  return [
    inbox.rows.some(item => item.place === "setAside") && "message set aside",
    inbox.rows.some(item => item.failures > 0) && "failing message",
    allJobs.some(each => each.error !== undefined || each.state === "unreadable") && "failing job",
    !job && !owner && "on no server",
  ].filter(Boolean);
}

export function historyView({ job, lastTurn, lastTurnBefore, lastError }) {
  return element("div", { class: "history" },
    job && hint("Started by ",
      keyLink(job.starterKind, job.starterKey, text(job.starterKind), " ", text(job.starterKey)),
      job.started && [", ", ago(job.started)]),
    lastTurn && hint("Last turn ", ago(lastTurn)),
    lastTurnBefore && hint("Last turn before the upgrade, ", ago(lastTurnBefore)),
    lastError && element("p", { class: "error" },
      "Last error", lastError.at && [" ", ago(lastError.at)], ": ", text(lastError.text)));
}

function jobView(job, attention) {
  const { kind, key, state, attempts, error, runsOn, lastServer, dueInSeconds, isCancelled, progressJSON } = job;
  const tone = { running: "good", waiting: "blue", finished: "blue" }[state] ?? "gold";
  const facts = [
    count(attempts, "attempt"),
    runsOn ? `on server ${runsOn}` : lastServer && `last on server ${lastServer}`,
    dueInSeconds !== undefined && `next one ${due(dueInSeconds)}`,
    isCancelled && "cancelled",
  ];
  return element("li", {},
    element("div", {},
      element("p", { class: "row" },
        pill(tone, state), keyLink(kindID(kind, true), key, text(kind)),
        element("small", {}, facts.filter(Boolean).join(" · ")),
        progressJSON !== undefined && text(progressJSON, { class: "json" })),
      error !== undefined && element("p", { class: "error" }, text(error))),
    !["running", "finished"].includes(state) && attention.jobButtons(job));
}

/** The jobs that an actor has started, or the job that the view is about. */
export function jobsView({ job, jobs }, attention) {
  const rows = job ? [job] : jobs?.rows ?? [];
  return rows.length > 0 && element("div", { class: "jobs" },
    element("h4", {}, job ? "Job" : `Jobs: ${number(jobs.total)}`),
    element("ul", { class: "items" }, rows.map(row => jobView(row, attention))),
    jobs?.next !== undefined && hint("These are the oldest. 'conclave inspect jobs KIND KEY' lists all."));
}
