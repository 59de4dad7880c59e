// Views describe elements as values. `render` changes only what differs: focus stays, and an idle page paints nothing.

/** Describes an element. Children that are false, null or undefined are left out. Text is never parsed as HTML. */
export const element = (tag, attributes, ...children) => ({ tag, attributes, children });

export function render(parent, ...children) {
  const wanted = children.flat(Infinity).filter(child => child !== false && child != null);
  wanted.forEach((child, index) => {
    let node = parent.childNodes[index];
    if (!node || node.localName !== child.tag) {
      const namespace = child.tag === "svg" ? "http://www.w3.org/2000/svg" : parent.namespaceURI;
      const created = child.tag ? document.createElementNS(namespace, child.tag) : new Text();
      if (node) node.replaceWith(created);
      else parent.append(created);
      node = created;
    }
    if (child.tag) update(node, child);
    else if (node.data !== String(child)) node.data = child;
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

function update(node, { attributes, children }) {
  render(node, children);
  for (const name in { ...node.described, ...attributes }) {
    const value = attributes[name];
    if (value === node.described?.[name]) continue;
    if (name.startsWith("on") || name === "value") node[name] = value;
    else if (value === undefined) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
  node.described = attributes;
}

/** Without an action, the button is disabled but keeps the keyboard focus. */
export const button = (label, action, attributes = {}) =>
  element("button", { onclick: action || null, "aria-disabled": !action, ...attributes }, label);

export const number = new Intl.NumberFormat("en", { maximumFractionDigits: 0 }).format;
export const rounded = new Intl.NumberFormat("en", { maximumSignificantDigits: 2, notation: "compact" }).format;
export const count = (amount, one, many = `${one}s`) => `${number(amount)} ${amount === 1 ? one : many}`;
export const duration = ms => (ms < 995 ? `${rounded(ms)} ms` : `${rounded(ms / 1000)} s`);

/** "server 1", or "servers 1, 2 and 3". */
export const named = ids =>
  ids.length === 1 ? `server ${ids[0]}` : `servers ${ids.slice(0, -1).join(", ")} and ${ids.at(-1)}`;
