package io.github.grovecoordination.junit;

/** Says in one line why the server has not started, or why a command has failed. */
public final class GroveException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  GroveException(String message) {
    super(message);
  }

  GroveException(String message, Throwable cause) {
    super(message, cause);
  }
}
