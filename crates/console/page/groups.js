// The message groups of a FIFO queue: the next message of each, and the messages in flight that lock it.

import { byId, cells, element, keep, say, visible } from "./elements.js";
import { duration } from "./times.js";

/** @param {string} id */
const shortId = (id) => id.slice(0, 8);

/** @type {(tally: Record<string, any> | undefined, now: number) => void} The tally is that of a page of messages. */
export function showGroups(tally, now) {
  const { message_groups: groups = [], more_groups: unlistedCount, messages } = tally ?? {};
  const table = byId("groups");
  table.hidden = groups.length === 0;
  if (table.hidden) return;
  const countSuffix =
    unlistedCount > 0 ? `: ${groups.length} of ${groups.length + unlistedCount}` : "";
  const sampleSuffix = tally.is_complete
    ? ""
    : ` among ${messages.toLocaleString("en")} of the messages`;
  say(table.caption, `Message groups${countSuffix}${sampleSuffix}`);
  keep(
    table.tBodies[0],
    groups,
    (group) => group.name,
    () => element("tr"),
    (row, { name, first, messages: count, in_flight: inFlight, locked_until_millis: until }) => {
      const lock =
        inFlight.length === 0
          ? "free"
          : `locked for ${duration((until - now) / 1000)} more by the receiver of ${inFlight.map(shortId).join(", ")}`;
      cells(row, [visible(name), shortId(first), lock, { text: String(count), class: "number" }]);
    },
  );
}
