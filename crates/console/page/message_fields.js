// The fields of a message that is sent, published or edited.

import { button, field } from "./controls.js";
import { element } from "./elements.js";
import { randomId } from "./sqs.js";

const TYPES = ["String", "Number", "Binary"];
const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
const NO_BASE64 = "Write a Binary value in base64, such as aGVsbG8= for “hello”.";

// A text area that keeps line endings, which browsers change to LF. An unedited text is returned as it was. An edited
// one gets CRLF if most of the original lines had it.
function textArea(properties, original = "") {
  const area = element("textarea", { spellcheck: "false", ...properties });
  area.value = original;
  const shown = area.value;
  const [ends, crlf] = ["\n", "\r\n"].map((end) => original.split(end).length - 1);
  const edited = () => (2 * crlf > ends ? area.value.replaceAll("\n", "\r\n") : area.value);
  return { area, read: () => (area.value === shown ? original : edited()) };
}

export class MessageFields {
  #attributes = new Set();
  #list = element("div", { class: "bare" });
  #lastContent = "";

  // If `message` is given, its content fills the fields.
  constructor({ isFifo, isTopic = false, message = /** @type {Record<string, any>} */ ({}) }) {
    this.isFifo = isFifo;
    this.traceHeader = message.trace_header;
    this.body = textArea({ rows: isTopic ? 4 : 8, required: true }, message.body);
    const group = message.message_group ?? (isFifo ? "default" : "");
    this.others = {
      subject: isTopic ? field("Subject", { maxlength: 100 }) : null,
      delay: isTopic || isFifo ? null : field("Delay, s", { type: "number", min: 0, max: 900 }),
      group: field("Message group id", { maxlength: 128, required: isFifo, value: group }),
      deduplicationId: isFifo
        ? field("Deduplication id", { maxlength: 128, placeholder: "a new one" })
        : null,
    };
    const add = button(
      "Add an attribute",
      () => this.#add("", { data_type: "String", value: undefined }).focus(),
      "plain",
    );
    this.parts = [
      element("label", {}, "Body", this.body.area),
      element("div", {}, this.#list, add),
      ...Object.values(this.others).filter(Boolean),
    ];
    for (const [name, attribute] of Object.entries(message.message_attributes ?? {}))
      this.#add(name, attribute);
  }

  // Generates a new deduplication id. Until this is called, a FIFO queue drops a repeated attempt as a duplicate.
  renew() {
    this.newId = randomId(16);
  }

  #add(initialName, { data_type: chosen, value }) {
    const name = element("input", {
      "aria-label": "Attribute name",
      placeholder: "name",
      required: true,
      value: initialName,
    });
    const type = element(
      "select",
      { "aria-label": "Attribute type" },
      ...[...new Set([chosen, ...TYPES])].map((it) => element("option", {}, it)),
    );
    const text = textArea(
      { "aria-label": "Attribute value", placeholder: "value", rows: 1, required: true },
      value,
    );
    const read = () => [name.value, type.value, text.read()];
    const problem = element("p", { class: "bad", role: "status", hidden: true }, NO_BASE64);
    // The error appears when the field loses the focus, and disappears as soon as the value is valid.
    const check = (event) => {
      const isWrong = type.value.startsWith("Binary") && !BASE64.test(text.area.value);
      text.area.setCustomValidity(isWrong ? NO_BASE64 : "");
      if (!isWrong || event.type === "change") problem.hidden = !isWrong;
    };
    // The browser would cover the error with a bubble that says the same.
    text.area.addEventListener("invalid", (event) => {
      if (!text.area.validity.customError) return;
      event.preventDefault();
      problem.hidden = false;
      text.area.focus();
    });
    const row = element(
      "div",
      { class: "attribute", input: check, change: check },
      name,
      type,
      text.area,
      button(
        "Remove",
        () => {
          this.#attributes.delete(read);
          row.dispatchEvent(new Event("input", { bubbles: true }));
          row.remove();
        },
        "plain",
      ),
      problem,
    );
    this.#attributes.add(read);
    this.#list.append(row);
    return name;
  }

  // Attributes are [name, type, value], with binary values in base64. Fields that are empty are undefined.
  // Throws if a request could not carry all attributes.
  read() {
    const attributes = [...this.#attributes].map((read) => read());
    const duplicate = attributes.find(
      ([name], at) => attributes.findIndex((it) => it[0] === name) < at,
    );
    if (duplicate !== undefined) throw new Error(`Two attributes have the name ${duplicate[0]}.`);
    const fieldValue = (name) => this.others[name]?.control.value || undefined;
    const content = {
      body: this.body.read(),
      attributes,
      subject: fieldValue("subject"),
      delay: fieldValue("delay") && Number(fieldValue("delay")),
      group: fieldValue("group"),
    };
    // With the id of an earlier attempt, a FIFO queue would drop the changed message.
    if (JSON.stringify(content) !== this.#lastContent) this.renew();
    this.#lastContent = JSON.stringify(content);
    const deduplicationId = fieldValue("deduplicationId") ?? (this.isFifo ? this.newId : undefined);
    return { ...content, deduplicationId };
  }
}

// The name of the parameter for a value of this type.
export const valueName = (type) => (type.startsWith("Binary") ? "BinaryValue" : "StringValue");
