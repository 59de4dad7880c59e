// Asks the inspector once a second while the page is visible, and draws the page after each answer.

import { Actors } from "./actors.js";
import { Attention } from "./attention.js";
import { count, render } from "./dom.js";
import { Keys } from "./keys.js";
import { pill, Source, visible } from "./parts.js";
import { isUp, kindsView, notesView, ringView, ServerEvents } from "./servers.js";
import { sizesView } from "./sizes.js";
import { Tiles } from "./tiles.js";

const tiles = new Tiles(draw);
const events = new ServerEvents();

const status = new Source("status", () => ({}), data => {
  if (data) {
    tiles.takeStatus(data);
    const wasReadable = events.cluster?.hasMajority;
    events.take(data.cluster);
    if (data.cluster?.hasMajority && !wasReadable) for (const source of durableSources) source.load();
  }
  draw();
});
const isReadable = () => !status.error && status.data?.cluster?.hasMajority;
const kinds = new Source("kinds", () => isReadable() && {}, data => {
  if (data) keys.offer(data.rows);
  draw();
});
const showsData = () => isReadable() && !status.data.notice;
const attention = new Attention(status, showsData, draw);
const keys = new Keys(attention, showsData, draw);
const actors = new Actors(data => {
  if (data) tiles.takeTree(data);
  draw();
});
const durableSources = [kinds, attention.messages, attention.jobs, keys.search, keys.detail];

function health() {
  if (status.error) return pill("bad", "Disconnected");
  if (!status.data) return pill("", "Connecting…");
  const { cluster } = status.data;
  const down = cluster?.servers.filter(server => !isUp(server)) ?? [];
  const { stuck, failing, full } = actors.source.data?.totals ?? {};
  return [
    !cluster ? pill("good", "Running")
      : cluster.catchUp ? pill("gold", `Catching up: ${cluster.catchUp}`)
      : !cluster.hasMajority ? pill("bad", "No majority")
      : down.length > 0 ? pill("bad", `${count(down.length, "server is", "servers are")} down`)
      : pill("good", `${count(cluster.servers.length, "server is", "servers are")} up`),
    cluster?.snapshotFailure !== undefined && pill("bad", "Snapshots fail"),
    cluster?.sizes.warnings.length > 0 && pill("gold", count(cluster.sizes.warnings.length, "size warning")),
    stuck > 0 && pill("bad", count(stuck, "stuck handler")),
    failing > 0 && pill("bad", count(failing, "failing actor")),
    full > 0 && pill("bad", count(full, "full mailbox", "full mailboxes")),
    attention.total > 0 && pill("gold", `${count(attention.total, "thing needs", "things need")} you`),
  ];
}

function summary() {
  if (status.error) return `${status.error} This is its last report.`;
  if (!status.data) return [];
  const { system, cluster, allowsChanges, notice } = status.data;
  const subject = cluster ? `As server ${cluster.id} sees it` : visible(system);
  if (notice) return `${subject} · ${notice}`;
  return cluster && !allowsChanges ? `${subject} · read-only` : subject;
}

function draw() {
  const cluster = status.data?.cluster;
  const rows = kinds.data?.rows ?? [];
  const views = {
    health: health(), summary: summary(), tiles: tiles.view(status.data, actors.source.data?.totals),
    trouble: actors.troubleView(), "actors-title": actors.titleView(), tree: actors.view(),
  };
  if (cluster) {
    Object.assign(views, {
      ring: ringView(cluster, rows),
      notes: notesView(cluster, events),
      kinds: kindsView(cluster, rows, kinds.data?.ageSeconds, kind => keys.choose(kind)),
      sizes: sizesView(cluster.sizes),
      attention: attention.view(),
      keys: keys.listView(),
      key: keys.detailView(),
    });
  }
  for (const [id, view] of Object.entries(views)) render(document.getElementById(id), view);
  document.body.classList.toggle("offline", Boolean(status.error));
  document.body.classList.toggle("clustered", Boolean(cluster));
  document.body.classList.toggle("keyed", Boolean(cluster) && keys.showsKey);
  document.body.classList.toggle("locked", Boolean(status.data?.notice));
  document.body.classList.toggle("stale", cluster?.hasMajority === false);
}

function load() {
  for (const source of [status, tiles.history, actors.source, ...durableSources]) source.load();
}

document.addEventListener("visibilitychange", load);
keys.followAddress();
load();
draw();
