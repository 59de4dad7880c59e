// Corrects keys and jobs, and moves data in and out. A dialog shows the plan of each change, and then asks.

import { ask, newID } from "./dialog.js";
import { button, count, element } from "./dom.js";
import { indented } from "./json.js";
import { hold, kindLabel, kindParameter, request } from "./parts.js";

const PART_BYTES = 128 << 10;
const post = (path, parameters, body) => request(path, parameters, "POST", body);
const checkbox = (name, words) => element("label", {}, element("input", { name, type: "checkbox" }), ` ${words}`);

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
    editor: { placeholder: '{"pay": {"_0": 5, "to": "bob"}}' },
    act: ({ draft, parameters }) => post("send", { kind, key, ...parameters }, draft.json),
    outcome: report => outcome("The message is handled.", report),
  });
}

async function edit(kind, key) {
  const target = { ...kindParameter(kind), key };
  const { valueJSON, revision, message } = await request("value", target).catch(error => error);
  ask({
    title: ["Correct", kindLabel(kind), key], label: "Replace it",
    words: message ?? "This fails if the value changes meanwhile.",
    editor: message ? undefined : { original: indented(valueJSON), revision },
    act: ({ draft, parameters }) => {
      if (message) throw new Error("Go back, and try again.");
      return post("replace", { ...target, revision: draft.revision, ...parameters }, draft.json);
    },
    outcome: report => outcome("It is replaced.", report),
  });
}

function remove(kind, key, revision) {
  ask({
    title: ["Delete", kind, key], label: "Delete for good", tone: "bad", plansAtOnce: true,
    words: "This removes the state that you see, and the key's timers and jobs.",
    act: ({ parameters }) => post("delete", { kind, key, revision, ...parameters }),
    outcome: report => outcome("The key is deleted.", report),
  });
}

function retire(kind) {
  ask({
    title: ["Remove the kind", kindLabel(kind)], label: "Remove for good", tone: "bad", plansAtOnce: true,
    words: "This removes all that the kind has stored. It fails while a server runs the kind.",
    inputs: checkbox("force", "Force it: drop messages that wait"),
    act: ({ form, parameters }) =>
      post("remove", { ...kindParameter(kind), force: Number(form.force.checked), ...parameters }),
    outcome: report => outcome(`The kind is removed, with ${count(report.count, "key")}.`, report),
  });
}

/** Only the server that has begun an export has its next page, so a request that reaches another is repeated. */
async function exportPage(kind, after) {
  const attempts = 256;
  for (let attempt = 1; ; attempt++) {
    try {
      return await request("export", { kind, moment: 1, after });
    } catch (error) {
      if (attempt === attempts || error.code !== "other-server") throw error;
    }
  }
}

function exportKind(kind) {
  ask({
    title: ["Export", kind], label: "Save the file", words: "Each line has the state of one key, all from one moment.",
    act: async ({ tell }) => {
      const lines = [];
      let after;
      do {
        const page = await exportPage(kind, after);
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
    inputs: [
      element("p", {}, element("input", { name: "file", type: "file", "aria-label": "File" })),
      checkbox("replace", "Replace states that exist"),
      checkbox("force", "Force it: also undo changes since the export"),
      checkbox("partial", "Accept a part of an export"),
    ],
    outcome: report => outcome(`Imported ${count(report.count, "key")}.`, report),
    act: async ({ form: { file, ...boxes }, parameters, tell }) => {
      const flags = Object.fromEntries(Object.values(boxes).map(box => [box.name, Number(box.checked)]));
      if (!file.files[0]) throw new Error("Choose a file.");
      const bytes = await utf8(file.files[0]);
      for (let start = 0, line = 1; ;) {
        const end = bytes.indexOf(10, start + PART_BYTES) + 1 || bytes.length;
        const more = Number(end < bytes.length);
        const report = await post("import", { kind, line, more, ...flags, ...parameters }, bytes.subarray(start, end));
        if (!more) return report;
        [start, line] = [end, report.nextLine];
        tell(count(line - 1, "line"));
      }
    },
  });
}

async function backupParts(name, tell) {
  const parts = [];
  let backup;
  while (!(backup = await post("backup", { request: name })).id) await new Promise(wake => setTimeout(wake, 100));
  for (let offset = 0; offset < backup.bytes; offset += parts.at(-1).length) {
    const { base64 } = await request("backup-part", { id: backup.id, offset });
    parts.push(Uint8Array.from(atob(base64), character => character.charCodeAt(0)));
    tell(`${offset >>> 20} MB`);
  }
  return parts;
}

function backUp() {
  ask({
    title: ["Back up the cluster"], label: "Save the file",
    words: "The file has all states, messages, timers and jobs.",
    act: async ({ tell }) => {
      const name = newID();
      const release = hold("backup-hold", { request: name });
      const parts = await backupParts(name, tell).finally(release).catch(error => {
        // A proxy may limit the time of a request, and so end the held connection.
        if (error.code !== "backup-closed") throw error;
        return backupParts(newID(), tell);
      });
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
