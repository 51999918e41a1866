package io.github.grovecoordination.nats;

import java.util.Arrays;
import java.util.List;

/**
 * What a durable subscriber reads.
 *
 * @param name the name under which Grove stores the offset
 * @param paths the subscription covers these nodes and all nodes below them
 * @param pool whether all subscribers of this name share the changes, in any order
 */
public record Subscription(String name, List<String> paths, boolean pool) {
  /** Checks the name and the paths. */
  public Subscription {
    if (!name.matches("(?U)[^\\s.*>/\\\\]{1,255}")) {
      throw new IllegalArgumentException(
          "the name \"" + name + "\" must have 1 to 255 characters, and no space or any of . * > / \\");
    }
    if (paths.isEmpty()) {
      throw new IllegalArgumentException("a subscription needs at least one path, such as /shop");
    }
    paths = paths.stream().map(Subscription::checkPath).distinct().sorted().toList();
  }

  /** Returns a subscription that delivers its changes in order. */
  public static Subscription of(String name, String... paths) {
    return new Subscription(name, Arrays.asList(paths), false);
  }

  /** Returns the same subscription for a pool of workers. */
  public Subscription asPool() {
    return new Subscription(name, paths, true);
  }

  static String checkPath(String path) {
    if (!path.equals("/") && (!path.startsWith("/") || path.endsWith("/") || path.contains("//"))) {
      throw new IllegalArgumentException("\"" + path + "\" must be the absolute path of a node, such as /shop");
    }
    return path;
  }
}
