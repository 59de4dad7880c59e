// How much data this server holds, and how near that is to its limits.

import { element, number } from "./dom.js";
import { bar, keyLink, text } from "./parts.js";

/** Rounded down, as in the server's warnings. */
function size(bytes) {
  const [unit, name] = [[2 ** 30, "GiB"], [2 ** 20, "MiB"], [2 ** 10, "KiB"]].find(([unit]) => bytes >= unit)
    ?? [1, "bytes"];
  return `${bytes >= 100 * unit ? number(Math.floor(bytes / unit)) : Math.floor(10 * bytes / unit) / 10} ${name}`;
}

function row(label, bytes, limit) {
  const share = Math.min(1, bytes / limit);
  return element("li", {},
    element("p", { class: "row" }, element("span", {}, label),
      element("small", {}, limit === undefined ? `${size(bytes)} · no limit` : `${size(bytes)} of ${size(limit)}`)),
    limit !== undefined && bar([[share >= 0.75 ? "gold" : "blue", share]]));
}

export function sizesView(sizes) {
  return [
    element("h2", {}, "Sizes", element("small", {}, "On this server")),
    sizes.warnings.length > 0 && element("ul", { class: "lines events" },
      sizes.warnings.map(warning => element("li", { class: "gold" }, text(warning)))),
    element("ul", { class: "kinds" },
      row("All state", sizes.stateBytes, sizes.stateLimitBytes),
      sizes.indexBytes > 0 && row("Indexes", sizes.indexBytes, sizes.indexLimitBytes),
      sizes.processBytes !== undefined && row("This process", sizes.processBytes, sizes.processLimitBytes),
      sizes.largestKeys.map(({ kind, key, bytes }) =>
        row(["Largest key of ", text(kind), key !== undefined && [": ", keyLink(kind, key, text(key))]],
          bytes, sizes.keyLimitBytes))),
  ];
}
