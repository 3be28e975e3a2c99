// The operator's session. When it has ended, a dialog asks to sign in again, and the page waits for that. So no view has to
// know about sessions, and nothing that was typed is lost.

import { element, say } from "./elements.js";

// The link may be opened in another tab, so the page asks the node this often.
const POLL_MILLIS = 1000;
const TIMEOUT_MILLIS = 5000;

/** @type {Promise<void> | null} Resolves when the operator has signed in again. */
let signingIn = null;

export const isSignedOut = () => signingIn !== null;

/** The status of a response of the node, or null without one.
 * @param {string} path */
const statusOf = (path) =>
  fetch(path, { cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MILLIS) }).then(
    ({ status }) => status,
    () => null,
  );

// Probes the session with a static file, which has the same access rule as the data, and cannot fail for another
// reason.
const statusOfPage = () => statusOf("/console/icon.svg");

function showDialog() {
  const link = element("input", { required: true, autocomplete: "off", spellcheck: "false" });
  const problem = element("p", { class: "bad", role: "alert" });
  async function submit(event) {
    event.preventDefault();
    // Only the pass is used, since the link may name another address of this cluster.
    const pass = URL.parse(link.value.trim())?.searchParams.get("pass") ?? "";
    const status = await statusOf(`/console/enter?${new URLSearchParams({ pass })}`);
    const refusal = "The node refuses this link. A link is valid for a minute.";
    say(problem, status === 200 ? "" : status === null ? "The node does not respond." : refusal);
  }
  const form = element(
    "form",
    { class: "fields", submit },
    element("h2", {}, "Sign in again"),
    element(
      "p",
      {},
      "Your session has ended. Run ",
      element("code", {}, "zonemq console"),
      ", and paste its link here, or open it in another tab. This page then goes on.",
    ),
    element("label", {}, "Link", link),
    problem,
    element("div", { class: "row" }, element("button", { class: "filled end" }, "Sign in")),
  );
  const dialog = element("dialog", { "aria-label": "Sign in again", closedby: "none" }, form);
  // Not all browsers know `closedby`.
  dialog.addEventListener("close", () => dialog.isConnected && dialog.showModal());
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

async function signIn() {
  const dialog = showDialog();
  while ((await statusOfPage()) !== 200) await new Promise((done) => setTimeout(done, POLL_MILLIS));
  dialog.close();
  dialog.remove();
  signingIn = null;
}

/** Asks the node whether the session has ended. If so, resolves with true once the operator has signed in again. */
export async function renewSession() {
  if (signingIn === null && (await statusOfPage()) !== 403) return false;
  signingIn ??= signIn();
  await signingIn;
  return true;
}
