// Each server's log as a strip. A column has the same index in all strips.

import { element, number } from "./dom.js";
import { termAt } from "./model.js";

const ENTRY_WIDTH = 22;
const GAP = 0;

export function logsView(cluster, width) {
  const servers = cluster.servers.filter(server => server.raft);
  if (servers.length === 0) return [];
  const ends = servers.map(({ raft }) => raft.last);
  const conflicts = servers
    .flatMap(server => [cluster.firstConflict(server), server.replaced?.first, server.replaced?.last])
    .filter(Number.isFinite);
  const marks = [...ends, ...conflicts, ...servers.map(({ raft }) => raft.committed)];
  const columns = chooseColumns(marks, Math.max(8, Math.floor(width / ENTRY_WIDTH)));
  const hasLabel = (index, place) =>
    index !== GAP && index % 5 === 0 && columns[place - 1] > GAP && place < columns.length - 1;
  return [
    servers.map(server => strip(cluster, server, columns, Math.max(...ends))),
    element("div", { class: "strip axis", "aria-hidden": true },
      columns.map((index, place) => element("i", {}, hasLabel(index, place) && number(index)))),
  ];
}

/** Logs can end millions of entries apart. Shows the entries around each mark, and a gap for those in between. */
function chooseColumns(marks, room) {
  const last = Math.max(room, ...marks);
  // If the marks are close together, the view moves in steps, so that the strips visibly grow in between.
  const step = Math.floor(room * 0.7);
  const first = Math.ceil((last - room) / step) * step + 1;
  if (Math.max(...marks) - Math.min(...marks) <= room - step) return Array.from({ length: room }, (_, i) => first + i);
  const chosen = new Set();
  let columns = [];
  for (let distance = 0; distance <= room; distance++) {
    for (const index of marks.flatMap(mark => [mark - distance, mark + distance])) {
      if (index < 1 || index > last || chosen.has(index)) continue;
      const wider = [...chosen.add(index)].sort((a, b) => a - b)
        .flatMap((each, place) => (place === 0 || chosen.has(each - 1) ? [each] : [GAP, each]));
      if (wider.length > room) return columns;
      columns = wider;
    }
  }
  return columns;
}

function strip(cluster, server, columns, longest) {
  const { id, raft, state, isLive } = server;
  const conflict = cluster.firstConflict(server);
  const kind = index => {
    if (index > raft.last) return index > longest ? "unused" : "missing";
    if (index >= conflict) return "conflict";
    if (index <= raft.applied) return "applied";
    return index <= raft.committed ? "committed" : "appended";
  };
  const entry = index => {
    if (index === GAP) return element("i", { class: "entry gap" }, "…");
    const term = termAt(raft, index);
    const mark = index >= server.replaced?.first && index <= server.replaced.last ? "replaced" : "";
    return element("i", { class: `entry ${kind(index)} ${mark} ${term % 2 === 0 ? "even" : ""}` }, term);
  };
  return element("div", { class: `log ${isLive ? "" : "absent"}` },
    element("p", {},
      element("b", {}, `Server ${id}`),
      element("span", { class: state }, !isLive ? `${state}, as last reported`
        : raft.catchUp ? `${state}, catching up: ${raft.catchUp}` : state),
      element("small", {}, ["applied", "committed", "last"].map(key => `${key} ${number(raft[key])}`).join(" · "))),
    element("div", { class: "strip", "aria-hidden": true }, columns.map(entry)));
}
