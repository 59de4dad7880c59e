// What the page knows about the cluster. It comes only from the frames of the event stream: see PageFrame.swift.

import { History } from "./charts.js";
import { Ticker } from "./ticker.js";

const SILENT_AFTER_MS = 3000;
const REPLACEMENT_SHOWN_MS = 8000;
const BALLOT_SHOWN_MS = 4000;

export const linkName = (a, b) => `${Math.min(a, b)}-${Math.max(a, b)}`;

/** The term of an entry. Undefined if the log does not have it, or has compacted it. */
export const termAt = (raft, index) =>
  index > raft.last ? undefined : raft.runs.findLast(run => run.first <= index)?.term;

class Server {
  /** Undefined for a member that another launcher or a person runs. */
  process;
  /** The latest report. It remains while the server is down. */
  report;
  isLive = false;
  /** The first and last entry that a leader has recently replaced. */
  replaced;
  /** The reports of about the last second. */
  recent = [];

  constructor(id) { this.id = id; }

  get raft() { return this.report?.raft; }

  /** One word, which is also a CSS class. */
  get state() {
    if (!this.isLive) return this.process === "running" ? "silent" : this.process ?? "remote";
    if (this.raft.role !== "follower") return this.raft.role === "leader" ? "leader" : "candidate";
    return this.raft.standing === "voter" ? "follower" : this.raft.standing;
  }

  take(report) {
    if (report.process !== this.report?.process) this.recent = [];
    this.report = report;
    this.recent.push(report);
    while (this.recent.length > 6 || report.time - this.recent[1]?.time > 900) this.recent.shift();
  }

  /** Messages and entries a second that were "sent" to the peer or "received" from it. */
  traffic(direction, peer) {
    const [first, last] = [this.recent[0], this.report];
    const total = (report, unit) => report.raft.trace?.[direction][peer]?.[unit] ?? 0;
    const rate = unit =>
      this.isLive && last.time > first.time
        ? Math.max(0, total(last, unit) - total(first, unit)) * 1000 / (last.time - first.time) : 0;
    return { messages: rate("messages"), entries: rate("entries") };
  }
}

export class Cluster {
  isConnected = false;
  mayInjectFaults = false;
  frame = { time: 0, links: {}, writes: {} };
  servers = [];
  /** Recent requests for votes and their answers, by sender and receiver. */
  ballots = new Map();
  /** The latest election that was won while the page was open. */
  election;
  ticker = new Ticker();
  history = new History();
  #votes = new Map();
  /** The time of this stream's first frame, until a frame shows a leader. */
  #searchBegan;

  server(id) { return this.servers.find(server => server.id === id); }

  get live() { return this.servers.filter(server => server.isLive); }

  /** A stale leader may exist beside this one, in an earlier term. */
  get leader() {
    return this.live.filter(server => server.state === "leader").sort((a, b) => b.raft.term - a.raft.term)[0];
  }

  /** Also finds a leader that does not report to this page. */
  get leaderID() {
    return this.leader?.id ?? this.live.map(({ raft }) => raft.leader).find(id => id && !this.server(id)?.process);
  }

  /** The first frames of a stream can lack reports, and a server that has just started does not know its leader. */
  get isSearching() { return this.frame.time - this.#searchBegan < SILENT_AFTER_MS; }

  get pairs() { return this.servers.flatMap((a, index) => this.servers.slice(index + 1).map(b => [a, b])); }

  isBroken(a, b) {
    const isAbsent = id => this.server(id).process && !this.server(id).isLive;
    return this.frame.links[linkName(a, b)] === "cut" || isAbsent(a) || isAbsent(b);
  }

  /** Prefers the receiver's count, because a sender also counts what a cut link discards. */
  traffic(from, to) { return to.process ? to.traffic("received", from.id) : from.traffic("sent", to.id); }

  /** How many of the page's writes through these servers had this outcome. */
  writes(ids, outcome) { return ids.reduce((sum, id) => sum + (this.frame.writes[id]?.[outcome] ?? 0), 0); }

  /** The first entry of the server that a later leader will replace, or Infinity. */
  firstConflict({ raft }) {
    const leader = this.leader?.raft;
    return leader && leader.term >= raft.term ? firstDifference(raft, leader) : Infinity;
  }

  take(frame) {
    if (!this.isConnected) this.#searchBegan = frame.time;
    this.isConnected = true;
    this.ticker.compareFrames(this.frame, frame);
    this.frame = frame;
    const members = [...this.live, ...frame.reports].flatMap(({ raft }) => [raft.id, ...raft.voters, ...raft.learners]);
    const ids = new Set([...Object.keys(frame.processes).map(Number), ...members]);
    this.servers = [...ids].sort((a, b) => a - b).map(id => this.server(id) ?? new Server(id));
    for (const report of frame.reports) this.#takeReport(report);
    for (const server of this.servers) {
      server.process = frame.processes[server.id];
      if (server.process !== "running") server.recent = [];
      if (frame.time - server.replaced?.time > REPLACEMENT_SHOWN_MS) server.replaced = undefined;
      server.isLive = server.recent.length > 0 && frame.time - server.report.time < SILENT_AFTER_MS;
    }
    for (const [key, { time }] of this.ballots) if (frame.time - time > BALLOT_SHOWN_MS) this.ballots.delete(key);
    this.history.advance(frame.time);
    if (this.leaderID) this.#searchBegan = undefined;
  }

  #takeReport(report) {
    const { raft } = report;
    const server = this.server(raft.id);
    for (const step of raft.trace?.steps ?? []) {
      this.#takeStep({ ...step, id: raft.id, time: report.time - (raft.clock - step.clock) / 1000 });
    }
    if (server.report) {
      const first = firstDifference(server.raft, raft);
      if (first <= server.raft.last) server.replaced = { first, last: server.raft.last, time: report.time };
      this.ticker.compareLogs(server.raft, raft, first, report.time);
      if (report.time - server.report.time < SILENT_AFTER_MS) this.history.add(server.report, report);
    }
    server.take(report);
  }

  #takeStep(step) {
    const { id, kind, peer, term, time } = step;
    const ballot = (from, to, says) => this.ballots.set(`${from}>${to}`, { from, to, says, time });
    if (kind === "askedForPreVote" || kind === "askedForVote") ballot(id, peer, "asks");
    if (kind === "askedForVote") this.#votes.set(id, new Set());
    if (kind === "refusedVote") ballot(id, peer, "no");
    if (kind === "gaveVote") ballot(id, peer, "yes");
    if (kind === "gotVote") {
      ballot(peer, id, "yes");
      this.#votes.get(id)?.add(peer);
    }
    if (kind === "leads") this.election = { id, term, time, votes: this.#votes.get(id) ?? new Set() };
    this.ticker.tellStep(step);
  }
}

/** The first uncommitted entry of `old` whose place has a different term in `current`, or Infinity. */
function firstDifference(old, current) {
  const starts = [old.committed + 1, ...[...old.runs, ...current.runs].map(run => run.first)];
  return Math.min(...starts.filter(index => {
    const [before, after] = [termAt(old, index), termAt(current, index)];
    return index > old.committed && before && after && before !== after;
  }));
}
