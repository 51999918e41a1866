// A field for code. A transparent textarea lies on a copy of its text, which has the colours and the numbers of the lines.

import { element, patch } from "./dom.js";
import { lines, mostColored } from "./json.js";

export class Code {
  /** isJSON(text) says whether the text gets the colours of JSON. */
  constructor(label, name, isJSON) {
    this.isJSON = isJSON;
    this.copy = element("pre", { "aria-hidden": "true" });
    this.input = element("textarea", { name, spellcheck: "false", autocapitalize: "off", "aria-label": label, input: () => this.draw() });
    this.view = element("div", { class: "code" }, element("div", {}, this.copy, this.input));
  }

  get value() {
    return this.input.value;
  }

  set value(text) {
    this.input.value = text;
    this.draw();
  }

  draw() {
    const text = this.value, plain = this.view.classList.toggle("plain", text.length > mostColored); // a copy would slow each keystroke
    patch(this.copy, !plain && lines(text, this.isJSON(text)));
  }
}
