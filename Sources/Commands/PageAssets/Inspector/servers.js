// The servers, and how the keys are spread over them.

import { button, count, element, number } from "./dom.js";
import { age, bar, clock, hint, kindID, pill, span, text } from "./parts.js";

export const isUp = server => server.isActive && server.isConnected;
const colour = (cluster, id) => `server-${cluster.servers.findIndex(server => server.id === id)}`;

/** What has changed since the page was opened, newest first. */
export class ServerEvents {
  cluster;
  list = [];

  take(cluster) {
    const old = this.cluster;
    this.cluster = cluster;
    if (!old || !cluster) return;
    const add = (tone, words) => { this.list = [{ time: clock(), tone, words }, ...this.list].slice(0, 5); };
    for (const server of cluster.servers) {
      const before = old.servers.find(each => each.id === server.id);
      const state = server.id === cluster.id ? "inactive" : "down";
      if (!before) add("blue", `Server ${server.id} joins.`);
      else if (isUp(before) && !isUp(server)) add("bad", `Server ${server.id} is ${state}.`);
      else if (!isUp(before) && isUp(server)) add("good", `Server ${server.id} is up.`);
    }
    for (const { id } of old.servers) {
      if (!cluster.servers.some(server => server.id === id)) add("", `Server ${id} is removed.`);
    }
    if (cluster.leader && cluster.leader !== old.leader) add("gold", `Server ${cluster.leader} leads.`);
    if (old.hasMajority && !cluster.hasMajority) add("bad", "This server has lost its majority.");
    if (!old.hasMajority && cluster.hasMajority) add("good", "This server has a majority.");
    if (cluster.snapshotFailure && cluster.snapshotFailure !== old.snapshotFailure) {
      add("bad", `This server's snapshot has failed: ${cluster.snapshotFailure}`);
    }
  }
}

/** Only the links of the reporting server are known. The arc around a server is its share of the keys. */
export function ringView(cluster, kinds) {
  const { servers } = cluster;
  if (servers.length === 0) {
    return hint(cluster.catchUp ? "This server is catching up." : "This server has not been added to a cluster yet.");
  }
  const orbit = servers.length === 1 ? 0 : Math.max(88, 19 * servers.length);
  const places = new Map(servers.map((server, index) => {
    const angle = 2 * Math.PI * (index + (servers.length === 2 ? -0.5 : 0)) / servers.length;
    return [server.id, [Math.round(1.3 * orbit * Math.sin(angle)), Math.round(-orbit * Math.cos(angle))]];
  }));
  const heights = [...places.values()].map(([, y]) => y);
  const [top, bottom, half] = [Math.min(...heights) - 64, Math.max(...heights) + 64, Math.max(190, 1.3 * orbit + 60)];
  const shares = kinds.filter(kind => !kind.isJob).flatMap(kind => kind.shares);
  const keysOf = list => list.reduce((total, share) => total + share.keys, 0);
  const link = server => places.has(cluster.id) && server.id !== cluster.id
    && element("g", { class: `link ${server.isConnected ? "blue" : "bad broken"}` },
      element("path", { class: "wire", d: `M${places.get(cluster.id)}L${places.get(server.id)}` }));
  const circle = server => {
    const isLeader = server.id === cluster.leader && isUp(server);
    const role = !server.isConnected ? "down" : !server.isActive ? "inactive"
      : isLeader ? "leader" : server.isVoter ? "voter" : "learner";
    const tone = isUp(server) ? { voter: "follower" }[role] ?? role : "down absent";
    const keys = keysOf(shares.filter(share => share.server === server.id));
    const dashes = `${100 * keys / Math.max(1, keysOf(shares))} 100`;
    const label = `${count(keys, "key")}${server.id === cluster.id ? " · this server" : ""}`;
    return element("g", { transform: `translate(${places.get(server.id)})`, "data-server": server.id },
      element("circle", { class: "track", r: 40 }),
      element("circle", {
        class: `share ${colour(cluster, server.id)}`, r: 40, pathLength: 100, "stroke-dasharray": dashes,
        transform: "rotate(-90)",
      }),
      element("g", { class: `server ${tone}` },
        element("circle", { r: 32 }),
        element("text", { class: "id", y: 2 }, server.id),
        element("text", { y: 17 }, role)),
      element("text", { class: "under", y: 58 }, label),
      isLeader && element("path", { class: "crown", d: "M-11 -47l-3 -13l8 5l6 -8l6 8l8 -5l-3 13z" }));
  };
  return element("svg", { viewBox: `${-half} ${top} ${2 * half} ${bottom - top}`, role: "group" },
    servers.map(link), servers.map(circle));
}

/** Whether the links of the reporting server are encrypted. */
function linksView(cluster) {
  const others = cluster.servers.filter(server => server.id !== cluster.id);
  const link = ({ id, isConnected, isEncrypted }) => {
    const plainTone = cluster.encryption === "off" ? "" : "gold";
    const [tone, words] = !isConnected ? ["bad", "no link"]
      : isEncrypted ? ["good", "encrypted"] : [plainTone, "not encrypted"];
    return [" ", pill(tone, `server ${id}: ${words}`)];
  };
  return others.length > 0
    && element("p", { class: "hint centred encryption" }, `Encryption is ${cluster.encryption}`, others.map(link));
}

function refusalView({ server, address, isInbound, isByPeer, message, count: times, ageSeconds }) {
  const peer = [server === undefined ? "a peer" : `server ${server}`, " at ", text(address)];
  return element("li", { class: "bad" }, element("span", {},
    isByPeer ? ["Refused by ", peer] : ["This server refused ", peer], ": ", text(message), element("br", {}),
    element("small", {}, `${isInbound ? "inbound" : "outbound"} · ${count(times, "time")} · ${span(ageSeconds)} ago`)));
}

export function notesView(cluster, events) {
  const voters = cluster.servers.filter(server => server.isVoter);
  const up = voters.filter(server => server.isConnected).length;
  return [
    element("p", { class: "hint centred" },
      `${up} of ${count(voters.length, "voter")} connected · a majority is ${Math.floor(voters.length / 2) + 1}`),
    linksView(cluster),
    cluster.refusals.length > 0 && element("ul", { class: "lines events refusals" }, cluster.refusals.map(refusalView)),
    cluster.singletons.length > 0 && element("ul", { class: "lines singletons" },
      cluster.singletons.map(({ name, server, token }) => element("li", {},
        element("small", {}, "singleton"), text(name, { class: "name" }),
        server ? element("small", {}, `on server ${server} · token ${token}`) : pill("bad", "on no server")))),
    events.list.length > 0 && element("ol", { class: "lines events" },
      events.list.map(({ time, tone, words }) => element("li", { class: tone }, element("time", {}, time), words))),
  ];
}

export function kindsView(cluster, kinds, ageSeconds, choose) {
  const row = kind => {
    const name = text(kind.name);
    const findings = kind.typeFindings ?? [];
    const facts = [
      kind.waiting > 0 && `${number(kind.waiting)} waiting`,
      kind.timers > 0 && count(kind.timers, "timer"),
      ...(kind.indexes ?? []).map(index =>
        `index by ${index.fields.join(", ")}: ${index.problem ?? `${number(Math.ceil(index.bytes / 1024))} KiB`}`),
    ];
    return element("li", {},
      element("p", { class: "row" },
        button(name, () => choose(kindID(kind.name, kind.isJob)), { class: "plain name" }),
        kind.shares.length === 0 && pill("bad", "no server hosts it"),
        findings.some(finding => finding.isProblem) && pill("bad", "this build does not fit the stored data"),
        kind.setAside > 0 && pill("gold", `${number(kind.setAside)} set aside`),
        kind.failingJobs > 0 && pill("gold", `${number(kind.failingJobs)} failing`),
        element("small", {}, [count(kind.keys, kind.isJob ? "job" : "key"), ...facts].filter(Boolean).join(" · "))),
      findings.map(finding => hint(text(finding.text))),
      !kind.isJob
        && bar(kind.shares.map(share => [colour(cluster, share.server), share.keys / Math.max(1, kind.keys)])));
  };
  const [actors, jobs] = [false, true].map(isJob => kinds.filter(kind => kind.isJob === isJob));
  return [
    element("h2", {}, "Durable actors", element("small", {}, "Each server's share of the keys", age(ageSeconds))),
    actors.length === 0 ? hint("No server hosts durable actors.") : [
      element("ul", { class: "kinds" }, actors.map(row)),
      element("ul", { class: "legend" }, cluster.servers.map(({ id }) =>
        element("li", { class: colour(cluster, id) }, element("i", {}), `server ${id}`))),
    ],
    jobs.length > 0 && [element("h2", { class: "later" }, "Jobs"), element("ul", { class: "kinds" }, jobs.map(row))],
  ];
}
