// Which queue is shown, and where the node tells of it. Queues of several regions and accounts can have the same name:
// then the address names these as well, as in ACCOUNT/REGION/NAME.

let address = null;
// The queue at that address, once the node has told of it.
let found = null;

export const shownQueue = () => address;

export function setShownQueue(wanted) {
  [address, found] = [wanted, null];
}

export function noteFound(queue) {
  found = queue;
}

export const isShown = ({ name, account, region }) =>
  found?.name === name && found.account === account && found.region === region;

// In full, since a queue with the same name may be on another page of the list.
export const addressOfQueue = ({ name, account, region }) => `${account}/${region}/${name}`;

export function pathOf(part = "", parameters = {}) {
  const [name, region, account] = address.split("/").reverse();
  const place = region === undefined ? {} : { account, region };
  const query = new URLSearchParams({ ...place, ...parameters });
  return `/admin/queues/${encodeURIComponent(name)}${part}?${query}`;
}
