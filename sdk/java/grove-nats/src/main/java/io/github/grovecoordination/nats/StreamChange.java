package io.github.grovecoordination.nats;

/**
 * A change that a subscription delivers.
 *
 * @param kind what has happened
 * @param path the node
 * @param data the node's new data
 * @param zxid the transaction
 * @param id stays the same if the change is delivered again
 * @param withheld true if a client without an account may not read the data
 * @param deliveries how often Grove has delivered the change, including this time
 * @param message what the writer has said about the transaction, or empty
 * @param marker "import", "copy" or "revert" if that tool has made the transaction, or empty
 * @param reverts the zxid of the transaction that a revert undoes, or 0
 * @param backTo unless it is 0, the revert also undoes the transactions after this zxid
 */
public record StreamChange(
    Kind kind,
    String path,
    Data data,
    long zxid,
    String id,
    boolean withheld,
    int deliveries,
    String message,
    String marker,
    long reverts,
    long backTo) {

  static StreamChange of(Fields item) {
    return new StreamChange(
        Kind.of(item.text("kind")),
        item.text("path"),
        item.data("data"),
        item.number("zxid"),
        item.text("id"),
        item.flag("withheld"),
        (int) item.number("deliveries"),
        item.text("message"),
        item.text("marker"),
        item.number("reverts"),
        item.number("back_to"));
  }
}
