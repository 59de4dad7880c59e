// Connects the event stream to the model, and draws the page after each frame. The page has no timer of its own.

import { chartsView, History } from "./charts.js";
import { controlsView } from "./controls.js";
import { count, element, render } from "./dom.js";
import { logsView } from "./logs.js";
import { Cluster } from "./model.js";
import { electionView, ringView } from "./ring.js";
import { Storyteller } from "./stories.js";
import { tickerView } from "./ticker.js";

const cluster = new Cluster();
const storyteller = new Storyteller(cluster, draw);
const selection = {};
let logsWidth = 0;
let stream;

function select(change) {
  Object.assign(selection, change);
  draw();
}

function health() {
  if (stream?.readyState === EventSource.CLOSED) return ["bad", "Disconnected: reload"];
  if (!cluster.isConnected || cluster.isSearching) return ["", "Connecting…"];
  return cluster.leaderID ? ["good", `Server ${cluster.leaderID} leads`] : ["bad", "No leader, no writes"];
}

function summary() {
  const { live, servers, leader } = cluster;
  if (live.length === 0) return [];
  const { raft, keys } = (leader ?? live[0]).report;
  const own = servers.filter(server => server.process).length;
  const scope = own === 1 ? `As server ${raft.id} sees it` : `${live.length} of ${own} servers running`;
  return `${scope} · term ${raft.term} · ${count(keys, "key")}`;
}

function draw() {
  const [tone, words] = health();
  const views = {
    health: element("b", { class: tone }, words),
    summary: summary(),
    stories: storyteller.view(),
    ring: ringView(cluster, select),
    election: electionView(cluster),
    logs: logsView(cluster, logsWidth),
    controls: controlsView(cluster, selection, select),
    charts: chartsView(cluster),
    ticker: tickerView(cluster),
  };
  for (const [id, view] of Object.entries(views)) render(document.getElementById(id), view);
  document.body.classList.toggle("offline", !cluster.isConnected);
}

/** A hidden page disconnects, so the servers do no work for it. A page that sends steady writes stays connected. */
function connect() {
  if (document.hidden && !cluster.frame.isWriting) {
    stream?.close();
    stream = undefined;
    cluster.isConnected = false;
  }
  if (document.hidden || stream) return;
  stream = new EventSource("events");
  stream.addEventListener("hello", event => { cluster.mayInjectFaults = JSON.parse(event.data).mayInjectFaults; });
  stream.onmessage = event => {
    cluster.take(JSON.parse(event.data));
    storyteller.frameArrived();
    draw();
  };
  stream.onerror = () => {
    cluster.isConnected = false;
    // Another cluster may answer next time.
    cluster.history = new History();
    draw();
  };
}

function resize() {
  logsWidth = document.getElementById("logs").clientWidth;
  draw();
}

document.addEventListener("visibilitychange", connect);
window.addEventListener("resize", resize);
connect();
resize();
