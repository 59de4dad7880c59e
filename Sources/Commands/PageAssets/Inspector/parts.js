// What the inspector's views share.

import { button, element, number, rounded } from "./dom.js";

const INVISIBLE = /(?! )[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]|^ | $/gu;

/** The text with escapes for characters that have no glyph, for unusual spaces, and for a space at either end. */
export const visible = text => text.replace(INVISIBLE,
  found => found.split("").map(unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`).join(""));

/** Text from the program. It cannot change the direction of the text around it. */
export const text = (content, attributes = {}) => element("bdi", attributes, visible(content));

export const pill = (tone, ...words) => element("span", { class: `pill ${tone}` }, words);
export const hint = (...words) => element("p", { class: "hint" }, words);
export const alert = words => words && element("p", { class: "alert", role: "alert" }, visible(words));
export const amount = value => (value > 0 && value < 10 || value >= 100_000 ? rounded(value) : number(value));
export const clock = () => new Date().toLocaleTimeString("en-GB");

/** A job and a durable actor may have the same kind. Within the page, a prefix that no actor can have tells which. */
const JOB = "conclave.job/";
export const kindID = (name, isJob) => (isJob ? JOB + name : name);
/** How requests and the page's address name a `kindID`. */
export const kindParameter = id => (id.startsWith(JOB) ? { job: id.slice(JOB.length) } : { kind: id });
export const kindLabel = id => (id.startsWith(JOB) ? `job: ${id.slice(JOB.length)}` : id);

/** The `kindID`, the filter and the key in the page's address. */
export function readAddress() {
  const { kind, job, ...rest } = Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
  return { ...rest, kind: kindID(job ?? kind, job !== undefined) };
}

export const address = ({ kind, ...rest }) =>
  `#${new URLSearchParams(Object.entries({ ...kindParameter(kind), ...rest }).filter(([, value]) => value))}`;
/** It keeps the filter, unless the key is of another kind. */
export const keyAddress = (kind, key) => address({ ...(readAddress().kind === kind && readAddress()), kind, key });
export const age = seconds => (seconds >= 2 ? ` · read ${span(seconds)} ago` : "");

export function span(seconds) {
  const [size, unit] = [[86_400, "days"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= 2 * size) ?? [1, "s"];
  return `${number(seconds / size)} ${unit}`;
}

export const due = seconds => (seconds >= 0.5 ? `in ${span(seconds)}` : "now");

/** A link to the view of one key. */
export const keyLink = (id, key, ...label) => element("a", { class: "key", href: keyAddress(id, key) }, label);

/** A horizontal bar. Each part has a tone and a share of the whole width. */
export function bar(parts) {
  let x = 0;
  return element("svg", { class: "bar", viewBox: "0 0 100 1", preserveAspectRatio: "none", "aria-hidden": true },
    parts.map(([tone, share]) => {
      x += 100 * share;
      return element("rect", { class: tone, x: x - 100 * share, width: 100 * share, height: 1 });
    }));
}

/** Returns the JSON, or throws an error whose message is for the operator. */
export async function request(path, parameters = {}, method = "GET", body = undefined) {
  const signal = AbortSignal.timeout(path === "status" ? 5000 : 12_000);
  const response = await fetch(apiURL(path, parameters), { method, signal, body }).catch(() => {
    const advice = method === "GET" ? "" : " The change may have been made. Press the same button again.";
    throw new Error(`The inspector does not answer.${advice}`);
  });
  if (response.ok) return response.json();
  if (response.headers.get("Content-Type")?.startsWith("text/plain")) {
    throw Object.assign(new Error((await response.text()).trim()), { code: response.headers.get("Conclave-Error") });
  }
  const doubt = method !== "GET" && response.status >= 500 ? " The change may have been made." : "";
  throw new Error(`A proxy has answered with the status ${response.status}.${doubt}`);
}

function apiURL(path, parameters) {
  // Relative to the page, which a proxy may serve below a prefix. Without the user name and password, which `fetch`
  // refuses in an address.
  const url = new URL(`api/${path}`, location.origin + location.pathname);
  url.search = new URLSearchParams(Object.entries(parameters)
    .flatMap(([name, value]) => [value ?? []].flat().map(each => [name, each])));
  return url;
}

/** Keeps a connection open until the page closes or the result is called. Other requests report any failure. */
export function hold(path, parameters) {
  const controller = new AbortController();
  fetch(apiURL(path, parameters), { method: "POST", signal: controller.signal })
    .then(response => response.text()).catch(() => {});
  return () => controller.abort();
}

/** The latest answer to one question. It keeps an old answer during a failure. */
export class Source {
  data;
  error;
  /** The values of `after` that have led to this page. */
  trail = [];
  #ticket = 0;
  #timer;

  /** `parameters` returns nothing while the question cannot be asked. */
  constructor(path, parameters, changed, { isLive = true, pauseMs = () => 1000 } = {}) {
    Object.assign(this, { path, parameters, changed, isLive, pauseMs });
  }

  /** Asks now, and `pauseMs` after each answer. A hidden page asks nothing. */
  async load() {
    clearTimeout(this.#timer);
    const ticket = ++this.#ticket;
    if (document.hidden) return;
    const parameters = this.parameters();
    if (parameters) {
      const result = await request(this.path, { ...parameters, after: this.trail.at(-1) })
        .then(data => ({ data, error: undefined }), error => ({ error: error.message }));
      if (ticket !== this.#ticket) return;
      Object.assign(this, result);
      this.changed(result.data);
    }
    if (this.isLive) this.#timer = setTimeout(() => this.load(), this.pauseMs());
  }

  /** For other parameters. */
  restart() {
    this.trail = [];
    this.load();
  }

  pager(next) {
    const turn = trail => () => {
      this.trail = trail;
      this.load();
    };
    return (next !== undefined || this.trail.length > 0) && element("p", { class: "row pager" },
      button("Previous", this.trail.length > 0 && turn(this.trail.slice(0, -1))),
      element("small", {}, `page ${this.trail.length + 1}`),
      button("Next", next !== undefined && turn([...this.trail, next])));
  }
}
