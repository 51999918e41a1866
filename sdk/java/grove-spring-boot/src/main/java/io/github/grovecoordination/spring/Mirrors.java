package io.github.grovecoordination.spring;

import io.github.grovecoordination.nats.Change;
import io.github.grovecoordination.nats.GroveConnection;
import io.github.grovecoordination.nats.Update;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Keeps a mirror of each imported directory. A mirror outlasts a revoked login, because the login's file may be replaced. */
final class Mirrors implements AutoCloseable {
  private static final Duration POLL_TIME = Duration.ofMillis(200);
  private static final Duration RETRY_PAUSE = Duration.ofSeconds(1);

  private final GroveConnection connection;
  private final Set<String> directories;
  private final List<Thread> threads = new ArrayList<>();

  // The monitor guards these fields, and signals each update.
  private final Map<String, Update> latest = new HashMap<>();
  private long received; // the time of System.nanoTime of the last update of a file
  private String refusal; // since the last update

  Mirrors(GroveConnection connection, Collection<String> directories) {
    this.connection = connection;
    this.directories = Set.copyOf(directories);
    for (String directory : this.directories) {
      Thread thread = new Thread(() -> follow(directory), "grove-mirror");
      thread.setDaemon(true);
      threads.add(thread);
    }
    threads.forEach(Thread::start);
  }

  private void follow(String directory) {
    try {
      while (true) {
        try {
          connection.mirror(directory, update -> receive(directory, update));
          return;
        } catch (IOException e) {
          refuse(e.getMessage());
          Thread.sleep(RETRY_PAUSE.toMillis());
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private synchronized void receive(String directory, Update update) {
    latest.put(directory, update);
    if (update.fresh() || update.changes().stream().map(Change::path).anyMatch(path -> matters(directory, path))) {
      received = System.nanoTime();
    }
    refusal = null;
    notifyAll();
  }

  /** Reports whether a node can belong to a copy. Other nodes may change all the time, and must not delay a copy. */
  private static boolean matters(String directory, String path) {
    return path.equals(directory) || path.lastIndexOf('/') == directory.length() && Documents.isReadable(path);
  }

  private synchronized void refuse(String text) {
    refusal = text;
  }

  /** Returns why no change arrives, if that is known. */
  synchronized Optional<String> failure() {
    return Optional.ofNullable(refusal).or(connection::failure);
  }

  /** Waits for other updates than the known ones, which together show whole transactions. It is empty after the timeout. */
  synchronized Optional<Map<String, Update>> await(Map<String, Update> known, Duration timeout) throws InterruptedException {
    long began = System.nanoTime();
    while (latest.equals(known) || !isConsistent()) {
      if (System.nanoTime() - began >= timeout.toNanos()) {
        return Optional.empty();
      }
      wait(POLL_TIME.toMillis());
    }
    return Optional.of(Map.copyOf(latest));
  }

  /** A transaction can change several directories. Each mirror has its part if a member has confirmed it since the last update. */
  private boolean isConsistent() {
    Duration quiet = Duration.ofNanos(System.nanoTime() - received);
    return latest.size() == directories.size()
        && (latest.values().stream().map(Update::zxid).distinct().count() == 1
            || latest.values().stream().allMatch(update -> update.age().compareTo(quiet) < 0));
  }

  /** Also closes the connection. */
  @Override
  public void close() {
    connection.close();
    threads.forEach(Thread::interrupt);
  }
}
