// Throughput and latency of the last minute, from the differences between the servers' counters.

import { duration, element, number, rounded } from "./dom.js";

const SPAN_MS = 60_000;
const [LEFT, RIGHT, TOP, BOTTOM] = [44, 326, 8, 116];

export class History {
  /** About one a second, oldest first. */
  points = [];
  #since;
  #bounds = [];
  #counts = [];
  #commands = 0;
  #committed;
  #entries = 0;

  /** Takes two consecutive reports of one server. */
  add(old, report) {
    if (old.process !== report.process) return;
    // All servers commit the same entries. Count each entry only the first time it is reported.
    const known = Math.max(this.#committed ?? 0, old.raft.committed);
    this.#committed = Math.max(known, report.raft.committed);
    this.#entries += this.#committed - known;
    this.#commands += (report.commands - report.failures) - (old.commands - old.failures);
    this.#bounds = report.latencyBounds;
    for (const kind of ["reads", "writes"]) {
      this.#counts = report[kind].counts.map((total, i) => (this.#counts[i] ?? 0) + total - old[kind].counts[i]);
    }
  }

  advance(time) {
    this.#since ??= time;
    const seconds = (time - this.#since) / 1000;
    if (Math.abs(seconds) < 0.95) return;
    const [commands, entries] = [this.#commands / seconds, this.#entries / seconds];
    this.points = this.points.filter(point => point.time > time - SPAN_MS && point.time < time);
    this.points.push({ time, commands, entries, p50: this.#quantile(0.5), p99: this.#quantile(0.99) });
    [this.#since, this.#counts, this.#commands, this.#entries] = [time, [], 0, 0];
  }

  /** In milliseconds, interpolated within its bucket. Undefined if there were no requests. */
  #quantile(share) {
    let rank = share * this.#counts.reduce((sum, amount) => sum + amount, 0);
    for (const [index, amount] of this.#counts.entries()) {
      const low = this.#bounds[index - 1] ?? 0;
      if (amount > 0 && rank <= amount) return 1000 * (low + ((this.#bounds[index] ?? low) - low) * rank / amount);
      rank -= amount;
    }
  }
}

export function chartsView(cluster) {
  const { points } = cluster.history;
  const values = (...keys) => points.flatMap(point => keys.map(key => point[key])).filter(value => value > 0);
  const most = Math.max(10, ...values("commands", "entries"));
  const top = [1, 2, 5, 10].map(step => step * 10 ** Math.floor(Math.log10(most))).find(value => value >= most);
  // Latency has a logarithmic scale, because a timeout takes a thousand times as long as a write.
  const low = Math.floor(Math.log10(Math.min(1, ...values("p50"))));
  const half = Math.ceil((Math.log10(Math.max(10, ...values("p99"))) - low) / 2);
  return [
    chart(cluster, "Throughput", {
      lines: { commands: "blue", entries: "good" },
      legend: (key, value) => `${number(value ?? 0)} ${key}/s`,
      labels: [0, top / 2, top].map(rounded),
      scale: value => value / top,
    }),
    chart(cluster, "Latency", {
      lines: { p50: "blue", p99: "gold" },
      legend: (key, value) => `${key} ${value ? duration(value) : "–"}`,
      labels: [0, 1, 2].map(step => duration(10 ** (low + step * half))),
      scale: value => (Math.log10(value) - low) / (2 * half),
    }),
  ];
}

function chart({ history: { points }, ticker }, title, { lines, legend, labels, scale }) {
  const latest = points.at(-1) ?? {};
  const keys = Object.keys(lines);
  const x = time => (RIGHT - (RIGHT - LEFT) * (latest.time - time) / SPAN_MS).toFixed(1);
  const y = share => Math.round(BOTTOM - (BOTTOM - TOP) * share);
  const text = (x, y, anchor, content) => element("text", { x, y, "text-anchor": anchor }, content);
  const path = key => points.map((point, index) => point[key] === undefined ? ""
    : `${points[index - 1]?.[key] === undefined ? "M" : "L"}${x(point.time)} ${y(scale(point[key]))}h0`).join("");
  const faults = ticker.events.filter(({ tone, time }) => tone === "bad" && x(time) >= LEFT && x(time) <= RIGHT);
  const plot = () => [
    element("path", { class: "mark bad", d: faults.map(({ time }) => `M${x(time)} ${TOP}V${BOTTOM}`).join("") }),
    keys.map(key => element("path", { class: lines[key], d: path(key) })).reverse(),
  ];
  return element("div", {},
    element("h2", {}, title, keys.map(key => element("small", { class: lines[key] }, legend(key, latest[key])))),
    element("svg", { viewBox: "0 0 330 134", role: "img", "aria-label": `${title} in the last minute` },
      labels.map((label, step) => [
        element("path", { class: "grid", d: `M${LEFT} ${y(step / 2)}H${RIGHT}` }),
        text(LEFT - 6, y(step / 2) + 3, "end", label),
      ]),
      text(LEFT, 131, "start", "60 s ago"),
      text(RIGHT, 131, "end", "now"),
      points.some(point => keys.some(key => point[key] > 0))
        ? plot() : text((LEFT + RIGHT) / 2, 39, "middle", "No requests")));
}
