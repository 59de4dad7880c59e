// The servers on a ring, the links between them, and the votes of an election.

import { element, named, rounded } from "./dom.js";
import { linkName } from "./model.js";

const [CENTER_X, CENTER_Y, ORBIT, RADIUS] = [210, 212, 150, 40];
const BALLOTS = { asks: ["vote", "vote?"], yes: ["good", "yes"], no: ["bad", "no"] };

export function ringView(cluster, select) {
  const { servers } = cluster;
  const places = new Map(servers.map(({ id }, index) => {
    const angle = 2 * Math.PI * index / servers.length - (servers.length === 2 ? Math.PI / 2 : 0);
    const orbit = servers.length === 1 ? 0 : ORBIT;
    return [id, { x: CENTER_X + orbit * Math.sin(angle), y: CENTER_Y - orbit * Math.cos(angle) }];
  }));
  const height = Math.max(CENTER_Y + ORBIT, ...[...places.values()].map(({ y }) => y + RADIUS)) + 6;
  const links = cluster.pairs.map(pair => link(cluster, pair, places, select));
  const ballots = [...cluster.ballots.values()].filter(({ from, to }) => places.has(from) && places.has(to));
  return element("svg", {
      viewBox: `0 0 420 ${Math.round(height)}`,
      class: cluster.mayInjectFaults ? "selectable" : "",
      role: "img",
      "aria-label": servers.map(({ id, state }) => `Server ${id}: ${state}`).join(". "),
    },
    element("circle", { class: "orbit", cx: CENTER_X, cy: CENTER_Y, r: ORBIT }),
    element("g", {}, links.map(({ line }) => line)),
    element("g", {}, ballots.map(each => ballot(cluster, each, places))),
    element("g", {}, links.map(({ label }) => label)),
    servers.map(server => disc(cluster, server, places.get(server.id), select)));
}

export function electionView({ election, leader }) {
  if (election?.votes.size > 0) {
    const voters = [election.id, ...election.votes].sort((a, b) => a - b);
    return `Server ${election.id} won term ${election.term} with the votes of ${named(voters)}.`;
  }
  const voters = leader?.raft.voters.length;
  return voters > 1 && `A commit needs ${Math.floor(voters / 2) + 1} of the ${voters} voters.`;
}

function disc(cluster, { id, state, isLive, raft }, { x, y }, select) {
  const leads = state === "leader" || id === cluster.leaderID;
  return element("g", {
      class: `server ${leads ? "leader" : state} ${isLive ? "" : "absent"}`,
      transform: `translate(${x} ${y})`,
      onclick: () => select({ server: id }),
    },
    element("circle", { r: RADIUS }),
    element("text", { class: "id", y: -8 }, id),
    element("text", { y: 9 }, state),
    element("text", { y: 23 }, raft && `term ${raft.term}`),
    leads && element("path", { class: "crown", d: "M-12 -45l-3 -14 9 6 6 -9 6 9 9 -6 -3 14z" }));
}

function link(cluster, [a, b], places, select) {
  const name = linkName(a.id, b.id);
  const fault = cluster.frame.links[name];
  const [there, back] = [cluster.traffic(a, b), cluster.traffic(b, a)];
  const [from, to] = (there.entries >= back.entries ? [a, b] : [b, a]).map(({ id }) => places.get(id));
  const isBroken = cluster.isBroken(a.id, b.id);
  const entries = isBroken ? 0 : there.entries + back.entries;
  const beats = !isBroken && there.messages > 0 && back.messages > 0 && [a.id, b.id].includes(cluster.leaderID);
  const tone = { cut: "bad", "one-way": "bad", slow: "gold", thin: "gold" }[fault] ?? (entries || beats ? "blue" : "");
  // With more servers, the labels would cover each other.
  const hasRoom = cluster.servers.length <= 4;
  const traffic = entries ? `${rounded(entries)}${hasRoom ? " entries" : ""}/s` : beats && hasRoom && "heartbeats";
  const words = cluster.servers.length <= 7 && (fault ?? traffic);
  const attributes = { class: `link ${tone} ${isBroken ? "broken" : ""}`, onclick: () => select({ link: name }) };
  const d = `M${from.x} ${from.y}L${to.x} ${to.y}`;
  return {
    line: element("g", attributes,
      element("path", { class: "target", d }),
      element("path", { class: "wire", d }),
      entries > 0 && element("path", { class: "flow", d, "stroke-width": Math.round(5 + Math.log10(1 + entries)) })),
    label: words && element("g", attributes, tag({ x: (from.x + to.x) / 2, y: (from.y + to.y) / 2 }, words)),
  };
}

function tag({ x, y }, words) {
  const width = 14 + 6 * words.length;
  return element("g", { class: "tag", transform: `translate(${x} ${y})` },
    element("rect", { x: -width / 2, y: -9, width, height: 18, rx: 9 }),
    element("text", { y: 4 }, words));
}

/** An arrow that bends to its left, so that a request and its answer do not overlap. On a broken link it is short. */
function ballot(cluster, { from: sender, to: receiver, says }, places) {
  const isLost = cluster.isBroken(sender, receiver);
  if (isLost && cluster.server(sender).state !== "candidate") return null;
  const [from, to] = [places.get(sender), places.get(receiver)];
  const [tone, words] = BALLOTS[says];
  const length = Math.hypot(to.x - from.x, to.y - from.y);
  const degrees = Math.atan2(to.y - from.y, to.x - from.x) * 180 / Math.PI;
  const [end, tilt] = isLost ? [`${length * 0.48} -28`, 0] : [`${length - RADIUS - 2} -14`, 18];
  const bend = isLost ? `${length * 0.33} -28` : `${length / 2} -42`;
  return element("g", { class: `ballot ${tone}`, transform: `translate(${from.x} ${from.y}) rotate(${degrees})` },
    element("path", { class: says, d: `M${RADIUS} -14Q${bend} ${end}` }),
    element("polygon", { points: "2,0 -8,-4 -8,4", transform: `translate(${end}) rotate(${tilt})` }),
    places.size <= 4 && element("g", { transform: `translate(${length * 0.3} -24) rotate(${-degrees})` },
      tag({ x: 0, y: 0 }, words)));
}
