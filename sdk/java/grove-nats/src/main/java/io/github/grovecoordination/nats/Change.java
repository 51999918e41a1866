package io.github.grovecoordination.nats;

/**
 * What an update of a mirror does to one node.
 *
 * @param kind created, changed or deleted
 * @param path the node
 * @param data the node's new data
 */
public record Change(Kind kind, String path, Data data) {}
