package io.github.grovecoordination.nats;

/**
 * Your code for the case that a subscription may have missed changes.
 *
 * @param <E> the checked exception that the handler may throw
 */
@FunctionalInterface
public interface GapHandler<E extends Exception> {
  /** Reads your nodes again. After an exception, the gap comes again. */
  void handle() throws E, InterruptedException;
}
