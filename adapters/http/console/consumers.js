// The view of the subscriptions and JetStream consumers, and how far each is behind.

import * as api from "./api.js";
import { ago, badge, count, element, number, say } from "./dom.js";
import { isOperator } from "./lists.js";
import { Poll } from "./poll.js";
import { listTable } from "./table.js";

const consumers = new Poll((signal) => api.get("consumers", {}, signal).catch((error) => {
  if (error.name !== "Unimplemented") throw error;
  return { consumers: [], note: error.message };
}), 3);

const states = {
  no_answer: ["error", "does not answer"], missed_changes: ["error", "may have missed changes"], abandoned: ["warning", "abandoned"],
  near_limit: ["warning", "near its limit"], lagging: ["warning", "lagging"],
};

function source(one) {
  if (one.id) return `subscription${one.account ? ` of ${one.account}` : ""}`;
  return one.stream ? `stream ${one.stream} of ${one.account}` : "shared stream";
}

function lag(one) {
  const behind = one.pending + one.ack_pending;
  const state = !(one.missed_at && one.state === "missed_changes") && states[one.state];
  return [behind > 0 ? badge("warning", count(behind, one.id ? "change" : "message")) : !one.missed_at && !state && badge("good", "up to date"),
    Boolean(state) && [" ", badge(...state)], Boolean(one.missed_at) && [" ", badge(...states.missed_changes), " ", ago(one.missed_at)]];
}

function row(one) {
  const known = (amount) => one.state === "no_answer" ? "–" : number(amount);
  return [[element("strong", {}, one.name), !one.durable && [" ", badge("quiet", "ephemeral")], Boolean(one.pool) && [" ", badge("quiet", "pool")]],
    source(one), lag(one), known(one.pending), known(one.ack_pending), known(one.redelivered),
    one.deliveries ? `${one.oldest_path ?? "a change"}, delivered ${count(one.deliveries, "time")}` : "–", one.last_delivery ? ago(one.last_delivery) : "–"];
}

const columns = ["consumer", "source", "lag", "not delivered", "not acknowledged", "redelivered", "oldest unacknowledged", "last delivery"];

export const consumersView = {
  polls: [consumers],
  draw: (caller) => [element("h1", {}, "NATS consumers"), consumers.show(({ consumers: all, note, missing_replicas: missing }) => [
    note && say("warning", note),
    Object.entries(missing ?? {}).map(([member, amount]) => say("warning", `${member} lacks ${count(amount, "replica")} of streams and consumers.`)),
    !isOperator(caller) && say("quiet", "The list has only the consumers of your accounts and spaces. The permission “sessions” shows all."),
    all.length === 0 ? !note && say("quiet", "There are none.") : listTable("consumers", columns, all, row)])],
};
