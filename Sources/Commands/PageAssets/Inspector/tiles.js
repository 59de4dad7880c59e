// The figures at the top of the page, each with a plot of the last five minutes.

import { count, duration, element, number } from "./dom.js";
import { amount, Source, span } from "./parts.js";

const SPAN_SECONDS = 300;

/** Each point has an `age` in seconds and a `value`, oldest first. A young plot shows at least half a minute. */
function plot(points, format) {
  const most = Math.max(0, ...points.map(point => point.value));
  const width = Math.max(30, points[0]?.age ?? 0);
  const places = points.map(({ age, value }) =>
    [(120 - 120 * age / width).toFixed(1), (38 - 35 * value / (most || 1)).toFixed(1)]);
  const line = places.map(place => place.join(" ")).join("L");
  return element("svg", { viewBox: "0 0 120 40", preserveAspectRatio: "none", role: "img" },
    element("title", {}, `At most ${format(most)} in the last ${span(width)}`),
    element("path", { class: "base", d: "M0 38H120" }),
    places.length > 0 && [
      element("path", { class: "area", d: `M${places[0][0]} 38L${line}V38Z` }),
      element("path", { class: "line", d: `M${line}h0` }),
    ]);
}

/** Values that only this page keeps. */
class Series {
  #readings = [];

  add(value) {
    const time = performance.now() / 1000;
    this.#readings = [...this.#readings.filter(each => each.time > time - SPAN_SECONDS), { time, value }];
  }

  get points() { return this.#readings.map(({ time, value }) => ({ age: this.#readings.at(-1).time - time, value })); }
}

/** The steps of the inspector's history that have a value. */
function pointsOf(steps, valueOf) {
  let age = steps.reduce((total, step) => total + step.seconds, 0);
  return steps.map((step, index) => {
    age = Math.max(0, age - step.seconds);
    return { age, value: valueOf(step, index) };
  }).filter(point => Number.isFinite(point.value));
}

/** A count per second. The last step may be very short, so it shares the step before it. */
const ratesOf = (steps, field) => pointsOf(steps, (step, index) => {
  const before = index === steps.length - 1 ? steps[index - 1] : undefined;
  return (step[field] + (before?.[field] ?? 0)) / (step.seconds + (before?.seconds ?? 0));
});

const seconds = value => duration(1000 * value);
const mebibytes = value => `${number(value / 2 ** 20)} MiB`;

const tile = (tone, title, points, note, { format = amount, value = points.at(-1)?.value, plotted = format } = {}) =>
  element("section", { class: `tile ${tone}`, "data-tile": title },
    element("div", {}, element("small", {}, title), element("b", {}, value === undefined ? "–" : format(value))),
    plot(points, plotted),
    element("small", {}, note || "…"));

export class Tiles {
  #messages = new Series();
  #waiting = new Series();
  #deadLetters = new Series();

  constructor(draw) { this.history = new Source("history", () => ({}), draw); }

  takeStatus(status) { this.#deadLetters.add(status.deadLetters); }

  takeTree({ hasRates, totals }) {
    if (hasRates) this.#messages.add(totals.messagesPerSecond);
    this.#waiting.add(totals.mailbox);
  }

  view(status, totals) {
    const steps = this.history.data?.steps ?? [];
    const turns = field => number(Object.values(status.cluster.turns).reduce((sum, each) => sum + each[field], 0));
    const longest = Math.max(...steps.map(step => step.longestLatencySeconds ?? -1));
    const failures = this.history.data && steps.reduce((sum, step) => sum + step.failures, 0);
    const deadLetters = status?.cluster ? ` · ${count(status.deadLetters, "dead letter")}` : "";
    return [
      tile("blue", "Messages/s", this.#messages.points, totals && `in ${count(totals.actors, "actor")}`),
      tile(totals?.stuck ? "bad" : "learner", totals?.isMailboxCapped ? "In mailboxes, at least" : "In mailboxes",
        this.#waiting.points, status && count(status.overflows, "overflow")),
      status?.cluster ? [
        tile("good", "Durable turns/s", ratesOf(steps, "turns"), `${turns("total")} here, ${turns("failed")} failed`),
        tile("vote", "Latency of turns", pointsOf(steps, step => step.meanLatencySeconds),
          longest < 0 ? "no recent turn" : `longest ${seconds(longest)}`, { format: seconds }),
      ] : tile("vote", "Dead letters", this.#deadLetters.points, "that no actor received"),
      tile("gold", "Failures in 5 min", ratesOf(steps, "failures"),
        status && count(status.restarts, "restart") + deadLetters,
        { value: failures, plotted: rate => `${amount(rate)} per second` }),
      tile("learner", "Memory", pointsOf(steps, step => step.memoryBytes), "of this process", { format: mebibytes }),
    ];
  }
}
