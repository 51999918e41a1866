package io.github.grovecoordination.nats;

import java.io.IOException;
import java.util.Set;

/** Grove has refused the login or a request. */
public final class RefusedException extends IOException {
  static final int CONNECTION_LOSS = -4;
  static final int AUTH_FAILED = -115;

  private static final long serialVersionUID = 1;
  private static final Set<Integer> FINAL = Set.of(-6, -8, -102, AUTH_FAILED, -124);

  /** ZooKeeper's code for the error. */
  private final int code;

  RefusedException(int code, String text) {
    super(text);
    this.code = code;
  }

  /** Returns ZooKeeper's code for the error, such as -101 for a missing node, or -115 for a wrong or revoked login. */
  public int code() {
    return code;
  }

  /** Reports whether a mirror or a subscription would get this error again. */
  boolean isFinal() {
    return FINAL.contains(code);
  }
}
