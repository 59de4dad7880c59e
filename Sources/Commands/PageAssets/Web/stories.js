// Four guided scenes. A story injects real faults, and continues only when the servers report the expected effect.
//
// A story is a generator of steps. A step has a text and may have faults. It ends when `until` returns a true value,
// which the story receives, or when the viewer presses the button `next`. A text that is a function is kept up to date.

import { inject, minority, ownIDs } from "./controls.js";
import { button, count, duration, element, named, number } from "./dom.js";

/** About a minute while writes are running. */
const PATIENCE_FRAMES = 300;

const successor = (cluster, term) => () => cluster.leader?.raft.term > term && cluster.leader.raft;

function caughtUp(cluster, ids) {
  const goal = Math.max(0, ...cluster.live.map(({ raft }) => raft.committed));
  return () => cluster.leader && ids.map(id => cluster.server(id)).every(({ isLive, raft }) =>
    isLive && (raft.standing === "removed" || raft.standing === "waiting"
      || (raft.leader === cluster.leaderID && raft.applied >= goal)));
}

/** Returns the leader's state at the time when the viewer continues. */
function* introduce(cluster, text, next) {
  const until = caughtUp(cluster, ownIDs(cluster));
  yield { text: "Repairing all faults and starting a few writes…", faults: ["repair", "start-writes"], until };
  yield { text, next };
  return yield { text: "Waiting for a leader…", until: () => cluster.leader?.raft };
}

function* leaderDies(cluster) {
  const { id, term } = yield* introduce(cluster, `The server with the crown leads. It appends each write to its log and
    sends it to the followers. When a majority has stored an entry, it is committed and the client gets its answer.`,
    "Kill the leader");
  const winner = yield {
    text: `Server ${id} is killed. The others notice the closed connections and ask for votes…`,
    faults: [`kill ${id}`], until: successor(cluster, term),
  };
  const gap = cluster.election?.time - cluster.ticker.events.find(event => event.tone === "bad")?.time;
  yield {
    text: `Server ${winner.id} won term ${winner.term}${gap > 0 ? `, about ${duration(gap)} after the crash` : ""}.
      A server votes only for a log that is at least as up to date as its own, so the winner has every acknowledged
      write. Watch the log of server ${id} fall behind.`,
    next: `Restart server ${id}`,
  };
  yield { text: `Server ${id} reads its log and rejoins…`, faults: [`start ${id}`], until: caughtUp(cluster, [id]) };
  return `Server ${id} has rejoined. The leader found the last entry on which their logs agree, and sent all later ones.
    The cluster accepted writes without it, because a majority was still running.`;
}

function* minorityCannotWrite(cluster) {
  const leader = yield* introduce(cluster, `Clients write through every server, and followers forward the writes to the
    leader. What happens to the clients of a server that is up but cannot reach a majority?`, "Split the cluster");
  const few = minority(ownIDs(cluster).filter(id => id !== leader.id));
  const many = ownIDs(cluster).filter(id => !few.includes(id));
  yield {
    text: `No heartbeat reaches ${named(few)} any more…`,
    faults: [`split ${few.join(" ")}`], until: () => few.every(id => !cluster.server(id).raft.leader),
  };
  const counter = (ids, outcome) => {
    const before = cluster.writes(ids, outcome);
    return () => cluster.writes(ids, outcome) - before;
  };
  const [refused, accepted] = [counter(few, "refused"), counter(few, "acknowledged")];
  const elsewhere = counter(many, "acknowledged");
  yield { text: "Writing on both sides…", until: () => refused() > 0 && elsewhere() > 0 };
  yield {
    text: () => `The minority, ${named(few)}, asks for votes but cannot get enough. It has refused
      ${count(refused(), "write")} and acknowledged ${number(accepted())}. The majority has acknowledged
      ${number(elsewhere())}. Only one side can have a majority, so the two can never commit different entries.`,
    next: "Heal the network",
  };
  yield { text: "The servers reconnect…", faults: ["repair"], until: caughtUp(cluster, few) };
  return `The minority has caught up. While it was cut off, it only asked whether it could win, without raising its
    term. This pre-vote keeps a server that rejoins from deposing a working leader.`;
}

function* staleLeader(cluster) {
  const { id, term } = yield* introduce(cluster, `A leader that loses its network does not notice at once. For a moment,
    it still appends writes to its log. What becomes of those entries?`, "Cut off the leader");
  const old = cluster.server(id);
  const winner = yield {
    text: `Server ${id} is cut off while clients still write to it. The others wait for its heartbeat…`,
    faults: [`split ${id}`, `write ${id}`], until: successor(cluster, term),
  };
  const stale = Math.max(0, old.raft.last - cluster.firstConflict(old) + 1);
  const tail = stale === 0 ? `This time, server ${id} stepped down before another write reached it.`
    : `Server ${id} appended ${count(stale, "entry", "entries")} in term ${term} that no majority stored, shown in red.
      It acknowledged none of these writes.`;
  yield {
    text: `${tail} The others elected server ${winner.id}, which fills the same log positions with entries of term
      ${winner.term}.`,
    next: `Reconnect server ${id}`,
  };
  yield { text: `Server ${id} learns of the later term…`, faults: ["repair"], until: caughtUp(cluster, [id]) };
  return `Server ${id} accepted the later term${stale ? " and replaced its red tail with the leader's entries" : ""}.
    All logs agree again. Raft replaces only entries that were never committed, so clients lose nothing.`;
}

function* serverIsReplaced(cluster) {
  const leader = yield* introduce(cluster, `A server with a new disk has forgotten its votes and entries, so it must not
    simply rejoin. It is removed and added again, while writes continue. This story really does that, and keeps the
    follower's old directory as node-N.replaced.`, "Replace a follower");
  const followers = ownIDs(cluster).filter(id => id !== leader.id);
  const id = followers.find(each => !leader.voters.includes(each)) ?? followers.at(-1);
  const server = cluster.server(id);
  const { process } = server.report;
  yield {
    text: `The leader removes server ${id}. A membership change is an entry in the log, so all servers agree on
      which votes count…`,
    faults: [`replace ${id}`], until: () => server.report.process !== process,
  };
  yield {
    text: `A new server ${id} has started with an empty log. It is not a member yet, so it receives nothing…`,
    until: () => server.raft.last > 0,
  };
  yield {
    text: `Server ${id} is added as a learner. It receives the whole log, but has no vote and cannot delay a commit…`,
    until: () => server.raft.standing === "voter" && cluster.leader?.raft.voters.includes(id),
  };
  return `The new server ${id} joined as a learner without a vote, received all data, and then became a voter. To do
    this yourself, use "conclave remove" and "conclave add".`;
}

const STORIES = [
  ["A leader dies", leaderDies],
  ["A minority cannot write", minorityCannotWrite],
  ["A stale leader comes back", staleLeader],
  ["A server is replaced", serverIsReplaced],
];

export class Storyteller {
  #cluster;
  #redraw;
  #index;
  #story;
  /** Undefined while the menu is shown. */
  #step;

  constructor(cluster, redraw) {
    this.#cluster = cluster;
    this.#redraw = redraw;
  }

  frameArrived() {
    if (!this.#step?.until) return;
    const result = this.#step.until();
    if (result) this.#advance(result);
    else if (++this.#step.frames > PATIENCE_FRAMES) this.#fail('The cluster did not react. See "What happened".');
  }

  #begin(index) {
    this.#index = index;
    this.#story = STORIES[index][1](this.#cluster);
    this.#advance();
    this.#focus(0);
  }

  #advance(result) {
    const { value, done } = this.#story.next(result);
    this.#step = done ? { text: value, ending: "good" } : { ...value, frames: 0 };
    if (value.faults) inject(...value.faults).catch(error => this.#fail(error.message));
    this.#redraw();
  }

  #fail(reason) {
    this.#step = { text: `The story has stopped. ${reason}`, ending: "bad" };
    this.#redraw();
  }

  #leave() {
    this.#step = undefined;
    inject("repair", "stop-writes").catch(error => this.#fail(error.message));
    this.#redraw();
    this.#focus(this.#index);
  }

  #focus(place) { document.querySelectorAll("#stories button")[place]?.focus(); }

  view() {
    const servers = ownIDs(this.#cluster).length;
    if (!this.#cluster.mayInjectFaults || servers === 0) return [];
    if (servers < 3) return element("p", { class: "hint" }, "The stories need at least three servers.");
    if (!this.#step) {
      return element("nav", { class: "menu gold", "aria-label": "Stories" }, STORIES.map(([title], index) =>
        button([element("small", {}, `▸ Story ${index + 1}`), element("b", {}, title)], () => this.#begin(index))));
    }
    const { text, ending } = this.#step;
    return element("section", { class: `story ${ending ?? "gold"}` },
      element("div", {},
        element("h2", {}, STORIES[this.#index][0],
          element("small", {}, `Story ${this.#index + 1} of ${STORIES.length}`)),
        // A screen reader gets each text once, even if its numbers keep changing.
        element("p", { class: "spoken", role: "status" }, this.#step.spoken ??= text.call?.() ?? text),
        element("p", { "aria-hidden": true }, text.call?.() ?? text)),
      element("div", { class: "row" },
        button(...this.#nextAction(), { class: "primary" }),
        button("Leave", () => this.#leave())));
  }

  #nextAction() {
    const { next, ending } = this.#step;
    if (next) return [next, () => this.#advance()];
    if (!ending) return ["Watch…", null];
    if (ending === "good" && STORIES[this.#index + 1]) return ["Next story", () => this.#begin(this.#index + 1)];
    return ["Repeat", () => this.#begin(this.#index)];
  }
}
