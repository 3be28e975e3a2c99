// Lays a button with a menu over each node and link of the picture. The buttons lie in a layer of their own, because
// the picture is drawn anew for each frame, which would take the focus from them.

import { drawn, element, keep } from "../elements.js";
import { between, layoutOf, pairsOf, RING } from "../stage_layout.js";
import { actionsOfCut, actionsOfLink, actionsOfNode } from "./actions.js";

const MENU_MARGIN = 8;

export class Targets {
  // `drawButtons(parent, actions)` fills a menu.
  constructor(svg, drawButtons) {
    this.svg = svg;
    this.drawButtons = drawButtons;
    this.layer = drawn("svg", { class: "targets", role: "group", "aria-label": "Nodes and links" });
    this.title = element("strong");
    this.buttons = element("div");
    this.menu = element(
      "div",
      {
        class: "menu",
        popover: "auto",
        role: "dialog",
        click: ({ target }) => target.closest("button:not(.more)") && this.menu.hidePopover(),
        keydown: (event) => this.move(event),
      },
      this.title,
      this.buttons,
    );
    const frame = element("div", { class: "frame" });
    svg.replaceWith(frame);
    frame.append(svg, this.layer, this.menu);
    new ResizeObserver(() => this.draw()).observe(svg);
    // Nodes move when a cut begins or ends.
    new MutationObserver(() => this.draw()).observe(svg, { attributeFilter: ["data-sides"] });
    new ResizeObserver(() => this.keepInSight()).observe(this.menu);
  }

  // Places the buttons for a recording. Call this after the picture has been drawn.
  show(recording) {
    this.recording = recording;
    this.draw();
  }

  draw() {
    const { recording } = this;
    if (recording === undefined) return;
    const { places, frames, height } = layoutOf(this.svg, JSON.parse(this.svg.dataset.sides), true);
    const links = pairsOf(places).filter(([a, b]) => places[a].side === places[b].side);
    const linksAcrossCut = pairsOf(places).filter(([a, b]) => places[a].side !== places[b].side);
    const cutTarget = ({ left, nodes }) => ({
      name: `Cut before ${recording.name(nodes[0])}`,
      shapes: [drawn("polyline", { points: `${left},0 ${left},${height}` })],
      actions: () => actionsOfCut(this.recording, linksAcrossCut),
    });
    const nodeTarget = ({ x, y }, node) => ({
      name: recording.name(node),
      shapes: [drawn("circle", { cx: x, cy: y, r: RING })],
      actions: () => actionsOfNode(this.recording, node),
    });
    const linkTarget = ([a, b]) => {
      const length = Math.hypot(places[a].x - places[b].x, places[a].y - places[b].y);
      const at = (part) =>
        between(places, a, b, RING / length + (part / 8) * (1 - (2 * RING) / length));
      const points = Array.from({ length: 9 }, (_, part) => `${at(part).x},${at(part).y}`).join(
        " ",
      );
      return {
        name: `Link ${recording.name(a)}-${recording.name(b)}`,
        shapes: [
          drawn("polyline", { points }),
          drawn("circle", { cx: at(4).x, cy: at(4).y, r: 10 }),
        ],
        actions: () => actionsOfLink(this.recording, a, b),
      };
    };
    this.layer.setAttribute("viewBox", this.svg.getAttribute("viewBox"));
    const make = ({ name }) =>
      drawn("g", { role: "button", tabindex: 0, "aria-label": name, "aria-haspopup": "dialog" });
    keep(
      this.layer,
      [...places.map(nodeTarget), ...links.map(linkTarget), ...frames.slice(1).map(cutTarget)],
      ({ name }) => name,
      make,
      (button, target) => {
        button.replaceChildren(...target.shapes);
        button.onclick = () => this.open(button, target);
        button.onkeydown = (event) => {
          if (event.key !== "Enter" && event.key !== " ") return;
          event.preventDefault();
          this.open(button, target);
        };
      },
    );
  }

  // Opens the menu beside its target, and within the window.
  open(button, { name, actions }) {
    const { menu } = this;
    this.title.textContent = name;
    menu.setAttribute("aria-label", `Actions of ${name}`);
    this.drawButtons(this.buttons, actions());
    button.focus({ preventScroll: true });
    menu.togglePopover(true);
    this.anchor = button.lastChild.getBoundingClientRect();
    this.keepInSight();
    this.enabled()[0]?.focus({ preventScroll: true });
  }

  keepInSight() {
    const { menu } = this;
    const { right, top } = this.anchor ?? { right: 0, top: 0 };
    const clamp = (wanted, room) =>
      `${Math.max(MENU_MARGIN, Math.min(wanted, room - MENU_MARGIN))}px`;
    menu.style.left = clamp(right, document.documentElement.clientWidth - menu.offsetWidth);
    menu.style.top = clamp(top, innerHeight - menu.offsetHeight);
  }

  enabled() {
    return [...this.menu.querySelectorAll("button")].filter(
      (button) => !button.disabled && button.checkVisibility(),
    );
  }

  move(event) {
    const direction = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (direction === undefined) return;
    event.preventDefault();
    const enabled = this.enabled();
    enabled.at((enabled.indexOf(event.target) + direction) % enabled.length).focus();
  }
}
