// The dialog of a repair: its form or editor, then its plan, and then its result.

import { button, count, element, render } from "./dom.js";
import { differences, fields, lineOfError } from "./json.js";
import { alert, hint, text, visible } from "./parts.js";

const MAXIMUM_DIFFERENCES = 100;

export const newID = () => crypto.getRandomValues(new BigUint64Array(1))[0].toString(16);

/** The edits of dialogs that were closed, by their titles. Each keeps its request id and its revision. */
const drafts = new Map();

const value = content => text(content ?? "–", { class: "value" });
const change = (from, to) => [element("del", {}, value(from)), " → ", element("ins", {}, value(to))];

function planView({ steps, counts, warnings }, isDone) {
  const omitted = Object.values(counts).reduce((sum, amount) => sum + amount, 0) - steps.length;
  const totals = Object.entries(counts).map(([action, amount]) => action.replace(/\w+$/, noun => count(amount, noun)));
  const mayReturn = counts["remove key"] && (counts["keep message"] || counts["keep job"] || counts["cancel job"]);
  return element("div", { class: "plan" },
    element("h4", {}, `${isDone ? "Done" : "The plan"}: ${totals.join(", ") || "no change"}`),
    element("ol", { class: "lines" }, steps.map(step => element("li", {},
      text(step.key, { class: "name" }), element("small", {}, step.action), step.name && text(step.name),
      element("span", {}, step.action === "change field" ? change(step.old, step.new)
        : value(step.new ?? step.old ?? ""))))),
    omitted > 0 && hint(`Not listed: ${count(omitted, "step")}.`),
    warnings.map(warning => element("p", { class: "error" }, text(`Warning: ${warning}.`))),
    mayReturn && element("p", { class: "error" }, "A kept message, or the outcome of a job, may store the key again."));
}

function differencesView({ original, json }) {
  const found = differences(fields(original), fields(json));
  return element("div", { class: "plan differences" },
    element("h4", {}, count(found.length, "difference")),
    element("ol", { class: "lines" }, found.slice(0, MAXIMUM_DIFFERENCES).map(({ path, from, to }) =>
      element("li", {}, text(path), element("span", {}, change(from, to))))));
}

/** It is as high as its text, so the numbers stay beside their lines. */
function editorView({ json, placeholder }, wrongLine) {
  const numbers = json.split("\n").map((_, index) => `${index + 1}\n`);
  const parts = wrongLine ? [numbers.slice(0, wrongLine - 1), [numbers[wrongLine - 1]], numbers.slice(wrongLine)]
    : [numbers, [], []];
  return element("div", { class: "editor" },
    element("pre", { "aria-hidden": true }, parts[0].join(""), element("mark", {}, parts[1]), parts[2].join("")),
    element("textarea", {
      name: "json", "aria-label": "JSON", rows: Math.max(numbers.length + 1, 5), wrap: "off", spellcheck: "false",
      autocapitalize: "off", value: json, placeholder,
    }));
}

/**
 * Opens a dialog. `act` gets the form's fields, the draft, the parameters for its requests, and a function for notes.
 *
 * With `outcome`, it is a change: `act` first makes a dry run, and then requires that plan. `outcome` turns its report
 * into lines. Otherwise `act` returns the lines. The request id stays the same, so a second attempt acts at most once.
 * `editor` has the `original` text and its `revision`, or a `placeholder`.
 */
export function ask({ title, words, inputs = [], editor, label, tone = "primary", plansAtOnce, act, outcome }) {
  const dialog = document.body.appendChild(document.createElement("dialog"));
  const name = JSON.stringify(title);
  const request = drafts.get(name)?.request ?? newID();
  const fresh = () => editor && { original: "", ...editor, json: editor.original ?? "" };
  let draft = editor && (drafts.get(name) ?? fresh());
  let [isBusy, error, plan, result] = [false];
  const edit = next => {
    [draft, plan, error] = [next, undefined, undefined];
    draw();
  };
  const run = async () => {
    const form = Object.fromEntries([...dialog.querySelectorAll("[name]")].map(field => [field.name, field]));
    const isDryRun = outcome && !plan;
    [isBusy, error] = [true, undefined];
    draw();
    try {
      const parameters = { request, plan: plan?.id, "dry-run": isDryRun ? 1 : undefined };
      const report = await act({ form, draft, parameters, tell: draw });
      plan = report.plan;
      if (!isDryRun || report.wasRepeated) result = outcome?.(report) ?? report;
    } catch (failure) {
      [error, plan] = [failure.message, undefined];
    }
    isBusy = false;
    draw();
    if (error) dialog.querySelector("mark:not(:empty)")?.scrollIntoView({ block: "center" });
  };
  const draw = note => {
    const line = error && draft && lineOfError(draft.json, error);
    const isEdited = draft && !result && draft.json !== draft.original;
    const isStale = draft?.revision !== editor?.revision;
    if (isEdited) drafts.set(name, { ...draft, request });
    else if (draft) drafts.delete(name);
    render(dialog,
      element("div", {}, element("h3", {}, title.flatMap(part => [text(part), " "])), hint(words)),
      element("fieldset", { hidden: result && "", disabled: isBusy ? "" : undefined },
        inputs, draft && editorView(draft, line)),
      element("div", {},
        isStale && alert("The value has changed since this edit began. Copy what you need, and discard the edit."),
        alert(line ? `Line ${line}: ${error}` : error), note && hint(note),
        result?.map(each => element("p", { role: "status" }, text(each))),
        plan ? planView(plan, result) : !result && draft?.revision && differencesView(draft)),
      element("p", { class: "row actions" },
        (isEdited || isStale) && button("Discard the edit", !isBusy && (() => edit(fresh()))),
        button(result ? "Close" : "Go back", !isBusy && (() => dialog.close())),
        !result && (outcome && !plan ? button("Show the plan", !isBusy && run, { class: "primary" })
          // The second half of a double click must not confirm a plan.
          : button(label, !isBusy && (event => { if (event.detail < 2) run(); }), { class: tone }))));
  };
  dialog.ariaLabel = visible(title.join(" "));
  dialog.oninput = event => edit(draft && { ...draft, json: event.target.value });
  dialog.oncancel = event => { if (isBusy) event.preventDefault(); };
  dialog.onclose = () => dialog.remove();
  draw();
  dialog.showModal();
  if (plansAtOnce) run();
}
