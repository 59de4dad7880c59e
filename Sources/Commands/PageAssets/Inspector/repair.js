// Corrects keys and jobs, and moves data in and out. A dialog asks before each change.

import { button, count, element, render } from "./dom.js";
import { alert, hint, kindLabel, kindParameter, request, text, visible } from "./parts.js";

const PART_BYTES = 128 << 10;
const newID = () => crypto.getRandomValues(new BigUint64Array(1))[0].toString(16);
const post = (path, parameters, body) => request(path, parameters, "POST", body);

/** One value in each line. `JSON.stringify` would round large integers and decimals. */
function indented(json) {
  let depth = 0;
  const line = step => `\n${"  ".repeat(depth += step)}`;
  return json.replace(/"(?:[^"\\]|\\.)*"|\{\}|\[\]|[{}[\],:]/g, token =>
    (token.length > 1 ? token : token === ":" ? ": " : "}]".includes(token) ? line(-1) + token
      : token + line(token === "," ? 0 : 1)));
}

/**
 * Asks, and then calls `act` with the dialog's fields and a request id. It shows what `act` returns or throws.
 *
 * The id stays the same, so a second click after an unknown outcome acts at most once.
 */
function ask({ title, words, fields = [], label, tone = "primary", act }) {
  const dialog = document.body.appendChild(document.createElement("dialog"));
  const [head, form, foot] = [0, 1, 2].map(() => dialog.appendChild(document.createElement("div")));
  const id = newID();
  let [isBusy, error, result] = [false];
  const run = async () => {
    [isBusy, error] = [true, undefined];
    draw();
    const values = Object.fromEntries([...form.querySelectorAll("[name]")].map(field => [field.name, field]));
    result = await act(values, id, note => draw(note)).catch(failure => { error = failure.message; });
    isBusy = false;
    draw();
  };
  const draw = note => {
    form.hidden = Boolean(result);
    render(foot, alert(error), note && hint(note),
      result?.map(line => element("p", { role: "status" }, text(line))),
      element("p", { class: "row actions" },
        button(result ? "Close" : "Go back", !isBusy && (() => dialog.close())),
        !result && button(label, !isBusy && run, { class: tone })));
  };
  dialog.ariaLabel = visible(title.join(" "));
  dialog.oncancel = event => { if (isBusy) event.preventDefault(); };
  dialog.onclose = () => dialog.remove();
  render(head, element("h3", {}, title.flatMap(part => [text(part), " "])), hint(words));
  render(form, fields);
  draw();
  dialog.showModal();
}

const editor = (value, placeholder) =>
  element("textarea", { name: "json", "aria-label": "JSON", rows: 12, spellcheck: "false", value, placeholder });

/** The lines that tell what a change has done. */
const outcome = (summary, { wasRepeated, answers, droppedFields }) => [
  wasRepeated ? "An earlier request has made this change." : summary,
  ...answers.map(({ valueJSON, error }) => (valueJSON ? `Answer: ${valueJSON}` : `No answer: ${error}`)),
  ...droppedFields.map(field => `The field ${field} of the unreadable value is gone.`),
];

function download(name, parts) {
  const href = URL.createObjectURL(new Blob(parts));
  const link = Object.assign(document.createElement("a"), { download: name, href });
  link.click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
  return [`The browser saves ${name}.`];
}

function send(kind, key) {
  ask({
    title: ["Send a message to", kind, key], label: "Send it",
    words: "Name the case and its payloads. _0 is a first payload without a label. Leave out replies.",
    fields: editor("", '{"pay": {"_0": 5, "to": "bob"}}'),
    act: async ({ json }, id) =>
      outcome("The message is handled.", await post("send", { kind, key, request: id }, json.value)),
  });
}

async function edit(kind, key) {
  const target = { ...kindParameter(kind), key };
  const { valueJSON, revision, message } = await request("value", target).catch(error => error);
  ask({
    title: ["Correct", kindLabel(kind), key], label: "Replace it",
    words: message ?? "This fails if the value changes meanwhile. The log gets the old value.",
    fields: !message && editor(indented(valueJSON)),
    act: async ({ json }, id) => {
      if (message) throw new Error("Go back, and try again.");
      return outcome("It is replaced.", await post("replace", { ...target, revision, request: id }, json.value));
    },
  });
}

function remove(kind, key, revision) {
  ask({
    title: ["Delete", kind, key], label: "Delete for good", tone: "bad",
    words: "This removes the state that you see and the timers, and cancels the key's jobs. Waiting messages stay.",
    act: async (_, id) => outcome("The key is deleted.", await post("delete", { kind, key, revision, request: id })),
  });
}

function retire(kind) {
  ask({
    title: ["Remove the kind", kindLabel(kind)], label: "Remove for good", tone: "bad",
    words: "This removes all that the kind has stored. It fails while a server runs the kind.",
    act: async (_, id) => {
      const report = await post("remove", { ...kindParameter(kind), request: id });
      return outcome(`The kind is removed, with ${count(report.count, "key")}.`, report);
    },
  });
}

function exportKind(kind) {
  ask({
    title: ["Export", kind], label: "Save the file", words: "Each line has the state of one key.",
    act: async (_, __, tell) => {
      const lines = [];
      let after;
      do {
        const page = await request("export", { kind, after });
        lines.push(...page.rows.map(row => `${row}\n`));
        after = page.next;
        tell(count(lines.length, "key"));
      } while (after !== undefined);
      return download(`${kind}.jsonl`, lines);
    },
  });
}

/** The inspector checks each line, but only UTF-8 can be split at any line feed. */
async function utf8(file) {
  const bytes = new Uint8Array(await file.arrayBuffer());
  const encoding = { "255,254": "utf-16le", "254,255": "utf-16be" }[bytes.subarray(0, 2).join()];
  return encoding ? new TextEncoder().encode(new TextDecoder(encoding, { fatal: true }).decode(bytes)) : bytes;
}

function importKind(kind) {
  ask({
    title: ["Import into", kind], label: "Import it", words: "All lines of the file are stored together, or none.",
    fields: [
      element("p", {}, element("input", { name: "file", type: "file", "aria-label": "File" })),
      element("label", {}, element("input", { name: "replace", type: "checkbox" }), " Replace states that exist"),
    ],
    act: async ({ file, replace }, id, tell) => {
      if (!file.files[0]) throw new Error("Choose a file.");
      const bytes = await utf8(file.files[0]);
      for (let start = 0, line = 1; ;) {
        const end = bytes.indexOf(10, start + PART_BYTES) + 1 || bytes.length;
        const more = Number(end < bytes.length);
        const parameters = { kind, line, more, replace: Number(replace.checked), request: id };
        const report = await post("import", parameters, bytes.subarray(start, end));
        if (report.done) return outcome(`Imported ${count(report.count, "key")}.`, report);
        [start, line] = [end, report.nextLine];
        tell(count(line - 1, "line"));
      }
    },
  });
}

function backUp() {
  ask({
    title: ["Back up the cluster"], label: "Save the file",
    words: "The file has all states, messages, timers and jobs.",
    act: async (_, __, tell) => {
      const [name, parts] = [newID(), []];
      let backup;
      while (!(backup = await post("backup", { request: name })).id) await new Promise(wake => setTimeout(wake, 100));
      for (let offset = 0; offset < backup.bytes; offset += parts.at(-1).length) {
        const { base64 } = await request("backup-part", { id: backup.id, offset });
        parts.push(Uint8Array.from(atob(base64), character => character.charCodeAt(0)));
        tell(`${offset >>> 20} MB`);
      }
      return download("cluster.backup", parts);
    },
  });
}

/** The buttons for the key that the page shows. `kind` is a `kindID`. */
export function keyButtons(status, kind, { key, isJob, revision, inbox }) {
  return status.data?.allowsChanges && element("p", { class: "row repairs" },
    !isJob && button("Send a message…", () => send(kind, key)),
    revision && button("Correct…", () => edit(kind, key)),
    !isJob && (revision || inbox.total > 0) && button("Delete…", () => remove(kind, key, revision)));
}

/** The buttons for the kind in the menu. */
export function kindButtons(status, kind) {
  const [mayChange, isActor] = [status.data?.allowsChanges, kindParameter(kind).kind];
  return element("p", { class: "row repairs" },
    isActor && button("Export…", () => exportKind(kind)),
    mayChange && isActor && button("Import…", () => importKind(kind)),
    mayChange && kind !== "" && button("Remove the kind…", () => retire(kind)),
    button("Back up…", backUp));
}
