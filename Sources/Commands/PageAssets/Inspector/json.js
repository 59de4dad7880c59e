// Reads JSON as text, because `JSON.parse` would round large integers and decimals.

const MAXIMUM_DEPTH = 128;

/** Each value in the order of the text, with its path, the names that lead to it, and its offset. */
function values(json) {
  const tokens = [...json.matchAll(/"(?:[^"\\]|\\.)*"|[{}[\]]|[^\s"{}[\],:]+/g)];
  const found = [];
  let next = 0;
  const read = (path, names) => {
    if (names.length > MAXIMUM_DEPTH) next = tokens.length;
    if (next >= tokens.length) return;
    const { 0: token, index: offset } = tokens[next++];
    const end = token === "{" ? "}" : token === "[" ? "]" : undefined;
    const content = !end ? token : tokens[next]?.[0] === end ? token + end : undefined;
    found.push({ path, names, offset, content });
    if (!end) return;
    for (let index = 0; next < tokens.length && tokens[next][0] !== end; index++) {
      const name = end === "]" ? String(index) : tokens[next++][0];
      const bare = end === "]" ? name : name.slice(1, -1);
      const isPlain = /^"[a-z_]\w*"$/i.test(name);
      read(isPlain ? `${path}${path && "."}${bare}` : `${path}[${name}]`, [...names, bare]);
    }
    next++;
  };
  read("", []);
  return found;
}

/** The text of each innermost value, by its path. */
export const fields = json =>
  new Map(values(json).filter(({ content }) => content).map(({ path, content }) => [path, content]));

/** Compares two results of `fields`. The order of an object's members is no difference. */
export const differences = (old, current) => [...new Set([...current.keys(), ...old.keys()])]
  .map(path => ({ path, from: old.get(path), to: current.get(path) })).filter(({ from, to }) => from !== to);

/** One value in each line. */
export function indented(json) {
  let depth = 0;
  const line = step => `\n${"  ".repeat(depth += step)}`;
  return json.replace(/"(?:[^"\\]|\\.)*"|\{\}|\[\]|[{}[\],:]/g, token =>
    (token.length > 1 ? token : token === ":" ? ": " : "}]".includes(token) ? line(-1) + token
      : token + line(token === "," ? 0 : 1)));
}

/** The line that an error of the inspector is about, counted from 1. Undefined if it names no place in this text. */
export function lineOfError(json, message) {
  const lines = start => start.split("\n").length;
  if (message.startsWith("The JSON ends too early")) return lines(json.trimEnd());
  const byte = message.match(/^The JSON is invalid at byte (\d+)/)?.[1];
  if (byte) return lines(new TextDecoder().decode(new TextEncoder().encode(json).subarray(0, byte - 1)));
  const path = message.match(/(?:^The field|would not keep) '(.*?)'/)?.[1];
  if (path === undefined) return undefined;
  // "[]" stands for any element.
  const wanted = path.replace(/\[(\d*)\]/g, ".$1").split(".");
  const value = values(json).find(({ names }) =>
    names.length === wanted.length && wanted.every((name, index) => !name || name === names[index]));
  return value && lines(json.slice(0, value.offset));
}
