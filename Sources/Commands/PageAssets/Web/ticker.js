// Puts what the servers and the launcher report into plain words.

import { count, element, number } from "./dom.js";

const MAXIMUM_EVENTS = 100;

const STEPS = {
  askedForPreVote: () => ["vote", "has no contact with a leader and asks whether the others would vote for it"],
  askedForVote: ({ term }) => ["vote", `asks for votes in term ${term}`],
  gaveVote: ({ peer, term }) => ["vote", `votes for server ${peer} in term ${term}`],
  refusedVote: ({ peer, term }) => ["vote", `refuses to vote for server ${peer} in term ${term}`],
  leads: ({ term }) => ["gold", `has a majority of the votes and leads term ${term}`],
  follows: ({ peer, term }) => ["blue", `follows server ${peer} in term ${term}`],
  steppedDown: () => ["gold", "steps down as leader"],
};
const STANDINGS = {
  voter: "is now a voter",
  learner: "is a learner: it receives the log, but has no vote",
  waiting: "is waiting to be added",
  removed: "is no longer a member",
};
const clock = new Intl.DateTimeFormat("en-GB", {
  hour: "2-digit", minute: "2-digit", second: "2-digit", fractionalSecondDigits: 3,
});

export class Ticker {
  /** Newest first. */
  events = [];
  #lastSteps = new Map();

  add(time, tone, text) {
    this.events.unshift({ time, tone, text, clock: clock.format(time) });
    this.events.sort((a, b) => b.time - a.time).splice(MAXIMUM_EVENTS);
  }

  /** A candidate asks each peer, and repeats that until it gets an answer. The ticker says it once. */
  tellStep(step) {
    const [tone, text] = STEPS[step.kind]?.(step) ?? [];
    if (!text || this.#lastSteps.get(step.id) === text) return;
    this.#lastSteps.set(step.id, text);
    this.add(step.time, tone, `Server ${step.id} ${text}.`);
  }

  compareFrames(old, frame) {
    for (const { time, text, isFault } of frame.notes) {
      this.add(time, isFault ? "bad" : "", `${text[0].toUpperCase()}${text.slice(1)}.`);
    }
    if (!old.time) this.add(frame.time, "", "This page is connected. Elections and faults appear here.");
  }

  compareLogs(old, raft, firstReplaced, time) {
    const tell = (tone, text) => this.add(time, tone, `Server ${raft.id} ${text}.`);
    if (firstReplaced <= old.last) {
      const entries = count(old.last - firstReplaced + 1, "uncommitted entry", "uncommitted entries");
      tell("good", `replaces ${entries} with those of the leader, from index ${number(firstReplaced)}`);
    }
    if (raft.snapshot > old.snapshot) tell("", `has a new snapshot, up to entry ${number(raft.snapshot)}`);
    if (raft.standing !== old.standing) tell("blue", STANDINGS[raft.standing]);
  }
}

export const tickerView = ({ ticker }) =>
  ticker.events.map(event => element("li", { class: event.tone }, element("time", {}, event.clock), event.text));
