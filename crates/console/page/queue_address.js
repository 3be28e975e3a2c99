// Addresses of queues and messages. Queues of several regions and accounts can have the same name, so the address of a
// queue is ACCOUNT/REGION/NAME, or only NAME.

export const addressOfQueue = ({ name, account, region }) => `${account}/${region}/${name}`;

export function queueAt(address) {
  const [name, region, account] = address.split("/").reverse();
  return { name, region, account };
}

/** @param {string} arn */
export function queueOfArn(arn) {
  const [region, account, name] = arn.split(":").slice(3);
  return { region, account, name };
}

/** The queue that a URL names, or null if it is no queue URL. Only some queue URLs have a region.
 * @type {(url: string, usualRegion: string) => { region: string, account: string, name: string } | null} */
export function queueOfUrl(url, usualRegion) {
  const [, region = usualRegion, account, name] =
    /^https?:\/\/[^/]+(?:\/queue\/([\w-]+))?\/(\d{12})\/([\w.-]+)$/.exec(url) ?? [];
  return name === undefined ? null : { region, account, name };
}

/** The region or account that distinguishes a queue or topic from others with the same name in a list.
 * @type {(one: Record<string, any>, all: Record<string, any>[]) => string} */
export const distinction = (one, all) =>
  ["region", "account"]
    .filter((part) => all.some((other) => other.name === one.name && other[part] !== one[part]))
    .map((part) => one[part])
    .join(", ");

/** The name of a queue with its region and account, for a question or a title.
 * @param {{ name: string, region: string, account: string }} queue */
export const fullName = ({ name, region, account }) => `${name} (${region}, account ${account})`;

export const linkTo = (queue, message) =>
  `#queue=${addressOfQueue(queue)}${message === undefined ? "" : `&message=${message}`}`;

// The path of a queue under /admin/queues.
export function pathOf({ name, region, account }, part = "", parameters = {}) {
  const place = account === undefined ? {} : { account, region };
  return `/admin/queues/${encodeURIComponent(name)}${part}?${new URLSearchParams({ ...place, ...parameters })}`;
}
