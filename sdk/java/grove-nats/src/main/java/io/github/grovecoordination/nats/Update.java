package io.github.grovecoordination.nats;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;

/**
 * One step of a mirror. It shows a state that the readable nodes have had, and never a part of a transaction. Only its age
 * changes, so you can keep it and pass it to other threads.
 */
public final class Update {
  private final boolean fresh;
  private final List<Change> changes;
  private final SortedMap<String, Data> nodes;
  private final long zxid;
  private volatile long confirmed; // a value of System.nanoTime

  Update(boolean fresh, List<Change> changes, SortedMap<String, Data> nodes, long zxid, long confirmed) {
    this.fresh = fresh;
    this.changes = List.copyOf(changes);
    this.nodes = Collections.unmodifiableSortedMap(nodes);
    this.zxid = zxid;
    this.confirmed = confirmed;
  }

  /** Reports whether this is a snapshot. Discard what you have derived from earlier updates then: nodes may have gone. */
  public boolean fresh() {
    return fresh;
  }

  /** Returns what has happened since the last update, in order. A snapshot creates every node. */
  public List<Change> changes() {
    return changes;
  }

  /** Returns the whole copy, by path. */
  public SortedMap<String, Data> nodes() {
    return nodes;
  }

  /** Returns the transaction after which the subtree was like this copy. */
  public long zxid() {
    return zxid;
  }

  /**
   * Returns the time since a member last confirmed this update as current. For the latest update, it is normally below 3
   * seconds. It grows in an outage, and while the handler runs.
   */
  public Duration age() {
    return Duration.ofNanos(System.nanoTime() - confirmed);
  }

  long confirmed() {
    return confirmed;
  }

  void confirm(long time) {
    confirmed = time;
  }
}
