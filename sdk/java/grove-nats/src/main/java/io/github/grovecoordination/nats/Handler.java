package io.github.grovecoordination.nats;

/**
 * Your code for an update or a change.
 *
 * @param <T> what the handler gets
 * @param <E> the checked exception that the handler may throw
 */
@FunctionalInterface
public interface Handler<T, E extends Exception> {
  /** Handles one value. An exception ends the mirror or the subscription. */
  void handle(T value) throws E, InterruptedException;
}
