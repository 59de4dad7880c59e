// The fault buttons. The manual's "Table of faults" lists the lines that they send.

import { button, element } from "./dom.js";
import { linkName } from "./model.js";

let lastRequest = Promise.resolve();

/** Waits for the previous request, because requests on separate connections could overtake each other. */
export function inject(...faults) {
  lastRequest = Promise.allSettled([lastRequest]).then(() => post(faults));
  return lastRequest;
}

async function post(faults) {
  // A relative address would inherit a password from the page's address, and fetch refuses such addresses.
  const address = new URL("faults", location.origin + location.pathname);
  const response = await fetch(address, { method: "POST", body: faults.join("\n") });
  if (!response.ok) throw new Error(await response.text());
}

/** The largest group without a majority, taken from the start of `ids`. */
export const minority = ids => ids.slice(0, Math.max(1, Math.floor((ids.length - 1) / 2)));

export const ownIDs = cluster => cluster.servers.filter(server => server.process).map(server => server.id);

export function controlsView(cluster, selection, select) {
  const ids = ownIDs(cluster);
  if (ids.length === 0) return [];
  if (!cluster.mayInjectFaults) {
    return element("p", { class: "hint" },
      "This page is read-only. To kill servers, cut links and play four stories, run ",
      element("code", {}, "conclave cluster --faults"), " and open its page on the same machine.");
  }
  const send = line => inject(line).then(() => select({ error: null }), error => select({ error: error.message }));
  const fault = (label, line, attributes) => button(label, line && (() => send(line)), attributes);
  const row = (label, ...items) => element("div", { class: "row", role: "group", "aria-label": label }, items);
  const menu = (label, value, values, choose) =>
    element("select", { "aria-label": label, value, onchange: event => select(choose(event.target.value)) },
      values.map(each => element("option", { value: each }, `${label} ${each}`)));

  const leader = cluster.leader?.id;
  const { id, process } = cluster.server(ids.includes(selection.server) ? selection.server : ids[0]);
  const links = cluster.pairs.filter(([a, b]) => a.process && b.process).map(([a, b]) => linkName(a.id, b.id));
  const link = links.includes(selection.link) ? selection.link : links[0];
  const linkFault = (label, state, verb = state) =>
    fault(label, (cluster.frame.links[link] ?? "heal") !== state && `${verb} ${link.replace("-", " ")}`);
  const side = minority([...new Set([leader ?? id, ...ids])]);
  const { isWriting } = cluster.frame;
  return [
    row("Cluster",
      fault("Kill the leader", leader && `kill ${leader}`, { class: "bad" }),
      fault("Split in two", link && `split ${side.join(" ")}`, { class: "bad" }),
      fault("Repair all", "repair", { class: "good" })),
    row(`Server ${id}`,
      menu("Server", id, ids, value => ({ server: Number(value) })),
      fault("Kill", process !== "down" && `kill ${id}`),
      process === "paused" ? fault("Resume", `resume ${id}`) : fault("Pause", process !== "down" && `pause ${id}`),
      fault("Restart", `kill-and-start ${id}`)),
    link && row(`Link ${link}`,
      menu("Link", link, links, value => ({ link: value })),
      linkFault("Cut", "cut", "cut-both-ways"), linkFault("Slow", "slow"), linkFault("Heal", "heal")),
    row("Writes",
      fault("Steady writes", isWriting ? "stop-writes" : "start-writes", { "aria-pressed": isWriting }),
      fault("Burst of 2,000 writes", `burst ${leader ?? id}`)),
    selection.error ? element("p", { role: "alert" }, selection.error)
      : element("small", {}, "Click a server or a link in the ring to select it."),
  ];
}
