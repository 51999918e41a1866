// A value that the page reads again and again, and that knows when it is stale.

import { sleep } from "./api.js";
import { ago, element, say } from "./dom.js";

const patience = 8000; // milliseconds for an answer

/**
 * Returns a function that runs read, one run at a time and with a pause after each. Calls during a run or a pause cause one
 * more run, so the last change always shows.
 * @param {() => Promise<unknown>} read
 * @param {number} pause in milliseconds
 */
export function throttled(read, pause) {
  let due = false, running = false;
  return async () => {
    due = true;
    if (running) return;
    for (running = true; due; await sleep(pause)) {
      due = false;
      await read().catch(reportError);
    }
    running = false;
  };
}

export class Poll {
  /** read(signal) returns the value, and is called every so many seconds. */
  constructor(read, seconds) {
    Object.assign(this, { read, interval: seconds * 1000, running: null });
    this.reset();
  }

  /** Forgets the value, as after a change of the login. */
  reset() {
    this.running?.abort();
    Object.assign(this, { value: undefined, time: 0, asked: 0, error: null, running: null });
  }

  /** Reads the value if it is time for that. It reports whether it has a new value or a new error. */
  async tick() {
    if (this.running || Date.now() - this.asked < this.interval - 100) return false;
    const mine = this.running = new AbortController();
    this.asked = Date.now();
    const outcome = await this.read(AbortSignal.any([mine.signal, AbortSignal.timeout(patience)]))
      .then((value) => ({ value, time: Date.now(), error: null }), (error) => ({ error }));
    if (mine.signal.aborted) return false;
    Object.assign(this, outcome, { running: null });
    return true;
  }

  /** Makes the next tick read the value. */
  expire() {
    this.running?.abort();
    Object.assign(this, { asked: 0, running: null });
  }

  /** Forgets the error, and makes the next tick read the value. */
  retry() {
    this.error = null;
    this.expire();
  }

  get stale() {
    return this.value !== undefined && (this.error !== null || Date.now() - this.time > this.interval + patience);
  }

  /** Returns what draw makes of the value, with a warning if the value is stale. */
  show(draw) {
    if (this.value === undefined) return this.error ? say(this.error.status === 403 ? "quiet" : "error", this.error.message) : say("quiet", "Loading …");
    return [
      element("p", { class: "stale-note", hidden: !this.stale }, this.stale && ["Stale: last updated ", ago(this.time), this.error && `; ${this.error.message}`]),
      element("div", { class: this.stale && "stale" }, draw(this.value)),
    ];
  }
}
