package io.github.grovecoordination.nats;

import java.io.IOException;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import org.pcollections.TreePMap;

/** The copy from one snapshot, and the changes that it does not show yet. */
final class Copy {
  private static final Set<String> APPLIED_KINDS = Set.of("created", "changed", "deleted");

  private final String prefix;
  private final long snapshotZxid;
  private final Deque<Held> held = new ArrayDeque<>();
  private TreePMap<String, Data> nodes; // the updates share the entries that have not changed
  private Update latest;

  private record Held(long zxid, Change change) {}

  /** Begins with the nodes of a snapshot that was requested at the time began. */
  Copy(String root, SortedMap<String, Data> snapshot, long zxid, long began) {
    prefix = root.equals("/") ? root : root + "/";
    snapshotZxid = zxid;
    nodes = TreePMap.from(snapshot);
    List<Change> changes = new ArrayList<>();
    snapshot.forEach((path, data) -> changes.add(new Change(Kind.CREATED, path, data)));
    latest = new Update(true, changes, nodes, zxid, began);
  }

  Update latest() {
    return latest;
  }

  /**
   * Applies the transactions that are complete with the reply to a request from the time began.
   *
   * @return whether there is a new update
   * @throws IOException if the copy needs a new snapshot
   */
  boolean apply(Fields reply, long began) throws IOException {
    for (Fields message : reply.objects("messages")) {
      hold(message.object("headers"), message.data("body"));
    }
    String[] after = reply.text("after").split("-");
    long unfinished = after.length > 1 ? Long.parseLong(after[0]) : 0;
    List<Change> changes = new ArrayList<>();
    long zxid = 0;
    while (!held.isEmpty() && held.peek().zxid != unfinished) {
      zxid = held.peek().zxid;
      changes.add(held.remove().change);
    }
    if (!changes.isEmpty()) {
      changes.forEach(this::apply);
      latest = new Update(false, changes, nodes, zxid, latest.confirmed());
    }
    if (reply.flag("current")) {
      latest.confirm(began);
    }
    return !changes.isEmpty();
  }

  private void apply(Change change) {
    nodes = change.kind() == Kind.DELETED ? nodes.minus(change.path()) : nodes.plus(change.path(), change.data());
  }

  /** Keeps the change in a message, if it concerns the copy. */
  private void hold(Fields headers, Data body) throws IOException {
    String kind = headers.text("Grove-Kind");
    if (kind.equals("gap")) {
      throw new IOException("a gap: changes are missing, or the login has other rights");
    }
    String encoded = headers.text("Grove-Path").replaceFirst("%.?$", ""); // a truncated path can end inside an escape
    String path = URLDecoder.decode(encoded.replace("+", "%2B"), StandardCharsets.UTF_8);
    long zxid = headers.number("Grove-Zxid");
    boolean elsewhere = !path.isEmpty() && !(path + "/").startsWith(prefix);
    if (zxid <= snapshotZxid || kind.equals("progress") || elsewhere) {
      return;
    }
    if (!APPLIED_KINDS.contains(kind)) { // a skipped change, or an ACL that may hide or reveal data
      throw new IOException("a message of the kind " + kind);
    }
    if (headers.has("Grove-Truncated") || headers.has("Grove-Path-Truncated")) {
      throw new IOException("a message is truncated");
    }
    held.add(new Held(zxid, new Change(Kind.of(kind), path, body)));
  }
}
