package io.github.grovecoordination.nats;

import java.util.Locale;

/** What has happened to a node. */
public enum Kind {
  /** The node is new. */
  CREATED,
  /** The node has new data. */
  CHANGED,
  /** The node is gone. */
  DELETED,
  /** The node has a new ACL. Only a subscription delivers this kind. */
  ACL;

  static Kind of(String name) {
    return valueOf(name.toUpperCase(Locale.ROOT));
  }

  /** Returns the name that Grove uses, such as {@code created}. */
  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT);
  }
}
