// The view of the NATS consumers, and how far each is behind.

import * as api from "./api.js";
import { ago, badge, count, element, number, say } from "./dom.js";
import { isOperator } from "./lists.js";
import { Poll } from "./poll.js";
import { listTable } from "./table.js";

const consumers = new Poll((signal) => api.get("consumers", {}, signal).catch((error) => {
  if (error.name !== "Unimplemented") throw error;
  return { consumers: [], note: error.message };
}), 3);

function row(one) {
  const lag = one.pending + one.ack_pending;
  return [[element("strong", {}, one.name), !one.durable && [" ", badge("quiet", "ephemeral")]], one.stream ? `${one.stream} of ${one.account}` : "shared",
    [lag > 0 ? badge("warning", count(lag, "message")) : !one.missed_at && badge("good", "up to date"),
      Boolean(one.missed_at) && [" ", badge("error", "may have missed changes"), " ", ago(one.missed_at)]],
    number(one.pending), number(one.ack_pending), number(one.redelivered), one.last_delivery ? ago(one.last_delivery) : "–"];
}

export const consumersView = {
  polls: [consumers],
  draw: (caller) => [element("h1", {}, "NATS consumers"), consumers.show(({ consumers: all, note }) => [
    note && say("warning", note),
    !isOperator(caller) && say("quiet", "The list has only the consumers of your accounts and spaces. The permission “sessions” shows all."),
    all.length === 0 ? !note && say("quiet", "There are none.")
      : listTable("consumers", ["consumer", "stream", "lag", "not delivered", "not acknowledged", "redelivered", "last delivery"], all, row)])],
};
