// Asks the inspector once a second while the page is visible, and draws the page after each answer.

import { Actors } from "./actors.js";
import { Attention } from "./attention.js";
import { count, element, number, render } from "./dom.js";
import { Keys } from "./keys.js";
import { amount, pill, Source, visible } from "./parts.js";
import { isUp, kindsView, notesView, ringView, ServerEvents } from "./servers.js";

const SPAN_MS = 60_000;

/** The values of the last minute. */
class Series {
  points = [];
  #totals = [];

  add(value) {
    const time = performance.now();
    this.points = [...this.points.filter(point => point.time > time - SPAN_MS), { time, value }];
  }

  /** Adds the rate at which a counter has grown in the last five readings. */
  addTotal(value) {
    const [old, time] = [this.#totals[0], performance.now()];
    this.#totals = [...this.#totals, { time, value }].slice(-5);
    if (old && value >= old.value && time > old.time) this.add(1000 * (value - old.value) / (time - old.time));
  }

  get latest() { return this.points.at(-1)?.value; }

  view() {
    const most = Math.max(1, ...this.points.map(point => point.value));
    const end = this.points.at(-1)?.time;
    const width = Math.max(10_000, end - this.points[0]?.time);
    const places = this.points.map(({ time, value }) =>
      [(120 - 120 * (end - time) / width).toFixed(1), (38 - 35 * value / most).toFixed(1)]);
    const line = places.map(place => place.join(" ")).join("L");
    return element("svg", { viewBox: "0 0 120 40", preserveAspectRatio: "none", "aria-hidden": true },
      element("path", { class: "base", d: "M0 38H120" }),
      places.length > 1 && [
        element("path", { class: "area", d: `M${places[0][0]} 38L${line}V38Z` }),
        element("path", { class: "line", d: `M${line}` }),
      ]);
  }
}

const series = Object.fromEntries(["messages", "waiting", "work", "restarts"].map(name => [name, new Series()]));
const events = new ServerEvents();
const sum = (counts, field) => Object.values(counts).reduce((total, each) => total + each[field], 0);

const status = new Source("status", () => ({}), data => {
  if (data) {
    series.work.addTotal(data.cluster ? sum(data.cluster.turns, "total") : data.deadLetters);
    series.restarts.addTotal(data.restarts);
    const wasReadable = events.cluster?.hasMajority;
    events.take(data.cluster);
    if (!actors.source.isAsked) actors.source.load();
    if (data.cluster?.hasMajority && !wasReadable) for (const source of durableSources) source.load();
  }
  draw();
});
const isReadable = () => !status.error && status.data?.cluster?.hasMajority;
const kinds = new Source("kinds", () => isReadable() && {}, data => {
  if (data) keys.offer(data.rows);
  draw();
});
const attention = new Attention(status, isReadable, draw);
const keys = new Keys(attention, isReadable, draw);
const actors = new Actors(status, data => {
  if (data?.hasRates) series.messages.add(data.totals.messagesPerSecond);
  if (data) series.waiting.add(data.totals.mailbox);
  draw();
});
const durableSources = [kinds, attention.messages, attention.jobs, keys.list, keys.detail];

function health() {
  if (status.error) return pill("bad", "Disconnected");
  if (!status.data) return pill("", "Connecting…");
  const { cluster } = status.data;
  const down = cluster?.servers.filter(server => !isUp(server)) ?? [];
  const stuck = actors.source.data?.totals.stuck;
  return [
    !cluster ? pill("good", "Running")
      : cluster.catchUp ? pill("gold", `Catching up: ${cluster.catchUp}`)
      : !cluster.hasMajority ? pill("bad", "No majority")
      : down.length > 0 ? pill("bad", `${count(down.length, "server is", "servers are")} down`)
      : pill("good", `${count(cluster.servers.length, "server is", "servers are")} up`),
    stuck > 0 && pill("bad", count(stuck, "stuck handler")),
    attention.total > 0 && pill("gold", `${count(attention.total, "thing needs", "things need")} you`),
  ];
}

function summary() {
  if (status.error) return `${status.error} This is its last report.`;
  if (!status.data) return [];
  const { system, cluster, allowsChanges } = status.data;
  const subject = cluster ? `As server ${cluster.id} sees it` : visible(system);
  return cluster && !allowsChanges ? `${subject} · read-only` : subject;
}

function tiles() {
  const { cluster, restarts, failures, deadLetters, overflows } = status.data ?? {};
  const totals = actors.source.data?.totals;
  const tile = (tone, title, value, note, history) => element("section", { class: `tile ${tone}` },
    element("div", {},
      element("small", {}, title),
      element("b", {}, value === undefined ? "–" : amount(value))),
    history.view(),
    element("small", {}, note || "…"));
  return [
    tile("blue", "Messages/s", series.messages.latest, totals && `in ${count(totals.actors, "actor")}`,
      series.messages),
    tile(totals?.stuck ? "bad" : "learner", totals?.isMailboxCapped ? "In mailboxes, at least" : "In mailboxes",
      totals?.mailbox, status.data && count(overflows, "overflow"), series.waiting),
    cluster
      ? tile("good", "Durable turns/s", series.work.latest,
        `${number(sum(cluster.turns, "total"))} here, ${number(sum(cluster.turns, "failed"))} failed`, series.work)
      : tile("vote", "Dead letters", deadLetters, "that no actor received", series.work),
    tile("gold", "Restarts", restarts,
      status.data && count(failures, "failure") + (cluster ? ` · ${count(deadLetters, "dead letter")}` : ""),
      series.restarts),
  ];
}

function draw() {
  const cluster = status.data?.cluster;
  const rows = kinds.data?.rows ?? [];
  const views = { health: health(), summary: summary(), tiles: tiles(), actors: actors.view() };
  if (cluster) {
    Object.assign(views, {
      ring: ringView(cluster, rows),
      notes: notesView(cluster, events),
      kinds: kindsView(cluster, rows, kinds.data?.ageSeconds, kind => keys.choose(kind)),
      attention: attention.view(),
      keys: keys.listView(),
      key: keys.detailView(),
    });
  }
  for (const [id, view] of Object.entries(views)) render(document.getElementById(id), view);
  document.body.classList.toggle("offline", Boolean(status.error));
  document.body.classList.toggle("clustered", Boolean(cluster));
  document.body.classList.toggle("stale", cluster?.hasMajority === false);
}

function load() {
  for (const source of [status, actors.source, ...durableSources]) source.load();
}

document.addEventListener("visibilitychange", load);
keys.followAddress();
load();
draw();
