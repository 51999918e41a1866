/**
 * Subscribes to Grove's changes through NATS, or keeps a copy of a subtree. Start with
 * {@link io.github.grovecoordination.nats.GroveConnection}.
 */
package io.github.grovecoordination.nats;
