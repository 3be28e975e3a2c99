// A script of the sandbox. It has the keys of its file: { without, step: [{ do, target, body, via }] } and the texts of
// a lesson, if it was opened from one.

// The bodies of messages, which the picture shows.
const BODIES = ["apple", "bread", "cheese", "date", "egg", "fig", "grape", "honey"];

// TOML reads JSON's numbers, lists and strings, except for one character.
const tomlLines = (table) =>
  Object.entries(table)
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => `${key} = ${JSON.stringify(value).replaceAll("\x7f", "\\u007f")}\n`)
    .join("");

// The text of the file. The contrast of a lesson is left out while a rule is switched off.
export function fileOf({ step, contrast, ...head }) {
  const tables = step.map(
    ({ do: verb, ...keys }) => `[[step]]\n${tomlLines({ do: verb, ...keys })}`,
  );
  if (contrast !== undefined && head.without === undefined)
    tables.push(`[contrast]\n${tomlLines(contrast)}`);
  return [tomlLines(head), ...tables].filter((part) => part !== "").join("\n");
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
  heal: "Heal all faults",
};

// A step in words.
export function stepInWords({ do: name, target, machines, body, bodies = [body], via, expect }) {
  const isLink = name === "cut" && target?.includes("-");
  const verb = machines !== undefined ? "power-failure" : isLink ? "cut-the-link" : name;
  const start = VERBS[verb] ?? verb[0].toUpperCase() + verb.slice(1).replaceAll("-", " ");
  // The bodies of a receive are its expected result.
  const isExpected = verb.startsWith("receive") && expect !== undefined;
  const sent =
    bodies[0] === undefined || isExpected ? [] : [bodies.map((text) => `“${text}”`).join(", ")];
  const alsoSends = target !== undefined && sent.length > 0 ? ["and send"] : [];
  return [start, target ?? [], alsoSends, sent, via === undefined ? [] : `via ${via}`]
    .flat()
    .join(" ");
}
