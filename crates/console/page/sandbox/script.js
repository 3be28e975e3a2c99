// A script of the sandbox. It has the keys of its file: { without, voters, step: [{ do, target, body, via }] } and the
// texts of a lesson, if it was opened from one.

// The bodies of messages, which the picture shows.
const BODIES = ["apple", "bread", "cheese", "date", "egg", "fig", "grape", "honey"];

// A table as lines of TOML, which accepts JSON's numbers, lists and strings, except for an unescaped DEL.
const tomlLines = (table) =>
  Object.entries(table)
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => `${key} = ${JSON.stringify(value).replaceAll("\x7f", "\\u007f")}\n`)
    .join("");

// The text of the file. The contrast of a lesson is left out while a rule is switched off.
export function fileOf({ step, contrast = undefined, ...head }) {
  const tables = step.map(
    ({ do: verb, ...keys }) => `[[step]]\n${tomlLines({ do: verb, ...keys })}`,
  );
  if (contrast !== undefined && head.without === undefined)
    tables.push(`[contrast]\n${tomlLines(contrast)}`);
  return [tomlLines(head), ...tables].filter((part) => part !== "").join("\n");
}

/** The text of a file in base64 for URLs.
 * @param {string} file */
function encoded(file) {
  const bytes = Array.from(new TextEncoder().encode(file), (byte) => String.fromCharCode(byte));
  return btoa(bytes.join("")).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** An exercise as a parameter of an address. A bundled one has a name, and any other the text of its file.
 * @param {{ name?: string, file?: string }} exercise */
export const parameterOf = ({ name, file }) =>
  file === undefined ? `exercise=${name}` : `task=${encoded(file)}`;

// The part of an address after `#`.
export const linkOf = (file, exercise) =>
  `#${exercise === undefined ? "" : `${parameterOf(exercise)}&`}script=${encoded(file)}`;

// The text of the file in a link. Throws if it cannot be decoded.
export function fileInLink(base64) {
  try {
    const bytes = atob(base64.replaceAll("-", "+").replaceAll("_", "/"));
    return new TextDecoder("utf-8", { fatal: true }).decode(
      Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)),
    );
  } catch {
    throw new Error("The link is damaged or incomplete: ask for all of it.");
  }
}

// A body that no step has sent yet.
export function nextBody(steps) {
  const used = new Set(steps.flatMap(({ body, bodies }) => bodies ?? [body]));
  return BODIES.find((body) => !used.has(body)) ?? `message ${steps.length + 1}`;
}

const VERBS = {
  "power-loss": "Cut the power of",
  "power-loss-after-vote": "Cut the power after the vote of",
  "cut-power": "Cut the power of",
  "cut-power-after-vote": "Cut the power after the vote of",
  kill: "Crash",
  heal: "Heal all faults",
  hold: "Hold the messages of",
  deliver: "Deliver the next message of",
  drop: "Drop the next message of",
  release: "Release the messages of",
  snapshot: "Take a snapshot at",
  "truncate-log": "Truncate the log file of",
  "destroy-disk": "Destroy the disk of",
  "remove-node": "Remove",
};

// A step in words.
export function stepInWords({ do: name, target, machines, body, bodies = [body], via, expect }) {
  const isLink = (name === "cut" || name === "isolate") && target?.includes("-");
  if (isLink && /,.*-[^>]/.test(target))
    return `Separate ${target.replaceAll(",", ", ").replace("-", " from ")}`;
  const verb = machines !== undefined ? "power-failure" : isLink ? "cut-the-link" : name;
  const start = VERBS[verb] ?? verb[0].toUpperCase() + verb.slice(1).replaceAll("-", " ");
  // The bodies of a receive are its expected result.
  const isExpected = verb.startsWith("receive") && expect !== undefined;
  const sent =
    bodies[0] === undefined || isExpected ? [] : [bodies.map((text) => `“${text}”`).join(", ")];
  const alsoSends = target !== undefined && sent.length > 0 ? ["and send"] : [];
  return [
    start,
    target?.replace("->", " → ") ?? [],
    alsoSends,
    sent,
    via === undefined ? [] : `via ${via}`,
  ]
    .flat()
    .join(" ");
}
