// Builds and updates what is on the page. All text goes in as text: nothing here reads markup.

const SVG = "http://www.w3.org/2000/svg";

export const byId = (id) => document.getElementById(id);

function filled(made, properties, children) {
  for (const [name, value] of Object.entries(properties)) {
    if (typeof value === "function") made.addEventListener(name, value);
    else if (value !== null && value !== undefined && value !== false) made.setAttribute(name, value === true ? "" : value);
  }
  made.append(...children);
  return made;
}

export const element = (tag, properties = {}, ...children) => filled(document.createElement(tag), properties, children);

export const drawn = (tag, properties = {}, ...children) => filled(document.createElementNS(SVG, tag), properties, children);

// Touches the page only where it says something else now.
export function say(node, text, classes) {
  if (node.textContent !== text) node.textContent = text;
  if (classes !== undefined && node.getAttribute("class") !== classes) node.setAttribute("class", classes);
}

// One child for each item, kept as long as the item's key stays: what has the focus keeps it.
export function keep(parent, items, key, make, update) {
  const unused = new Set(parent.children);
  const old = new Map([...unused].map((child) => [child.dataset.key, child]));
  const focused = document.activeElement;
  let place = parent.firstElementChild;
  for (const item of items) {
    const name = String(key(item));
    let child = old.get(name);
    if (child === undefined) {
      child = make(item);
      child.dataset.key = name;
    }
    old.delete(name);
    unused.delete(child);
    if (child === place) place = place.nextElementSibling;
    else parent.insertBefore(child, place);
    update(child, item);
  }
  for (const gone of unused) gone.remove();
  // Moving an element takes the focus from it.
  if (focused !== document.activeElement && parent.contains(focused)) focused.focus({ preventScroll: true });
}

// Cells of a row, by their place. Each knows the heading of its column, for phones.
export function cells(row, texts) {
  const headings = row.closest("table")?.tHead?.rows[0]?.cells ?? [];
  while (row.children.length < texts.length) row.append(element("td", { "data-head": headings[row.children.length]?.textContent }));
  while (row.children.length > texts.length) row.lastElementChild.remove();
  texts.forEach((text, place) => {
    if (typeof text === "string") say(row.children[place], text);
    else if (text !== null) say(row.children[place], text.text, text.class);
  });
}

// Characters that a reader could not see, or that would turn the text around, by their names.
export function visible(text) {
  return text.replace(/[\u0000-\u0008\u000b-\u001f\u007f]/g, (character) => {
    const code = character.charCodeAt(0);
    return String.fromCharCode(code === 0x7f ? 0x2421 : 0x2400 + code);
  }).replace(/[\u0080-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff]/g, (character) => `⟨U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}⟩`);
}
