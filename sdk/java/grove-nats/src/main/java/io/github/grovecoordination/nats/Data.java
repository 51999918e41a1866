package io.github.grovecoordination.nats;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/** The immutable data of a node. Null data and withheld data are empty. */
public final class Data {
  private final byte[] bytes;

  private Data(byte[] bytes) {
    this.bytes = bytes;
  }

  /** Returns data with a copy of the bytes. */
  public static Data of(byte[] bytes) {
    return new Data(bytes.clone());
  }

  /** Returns a text as data in UTF-8. */
  public static Data of(String text) {
    return new Data(text.getBytes(StandardCharsets.UTF_8));
  }

  /** Returns a copy of the bytes. */
  public byte[] bytes() {
    return bytes.clone();
  }

  /** Returns the bytes decoded as UTF-8. */
  public String text() {
    return new String(bytes, StandardCharsets.UTF_8);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Data data && Arrays.equals(bytes, data.bytes);
  }

  @Override
  public int hashCode() {
    return Arrays.hashCode(bytes);
  }

  /** Returns {@link #text}. */
  @Override
  public String toString() {
    return text();
  }
}
