package io.github.grovecoordination.spring;

import io.github.grovecoordination.nats.GroveConnection;
import io.github.grovecoordination.nats.Update;
import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/** Keeps a report for each imported directory, in the format of {@code grove watch --report}. */
final class Reporter implements AutoCloseable {
  private static final Log LOG = LogFactory.getLog(Reporter.class);
  private static final Duration INTERVAL = Duration.ofSeconds(3);
  private static final Duration MAX_AGE = Duration.ofSeconds(10); // after which a restore may have lowered the zxids
  private static final int MAX_TEXT = 1000; // characters

  private final GroveConnection connection;
  private final Startup startup;
  private final String name;
  private final ScheduledExecutorService sender = Executors.newSingleThreadScheduledExecutor(task -> {
    Thread thread = new Thread(task, "grove-report");
    thread.setDaemon(true);
    return thread;
  });

  // Only the sender uses these fields.
  private final Map<String, Object> leases = new HashMap<>();
  private Map<String, Update> updates = Map.of();
  private Map<String, Update> applied = Map.of();
  private String rejection;
  private String warned;

  Reporter(GroveConnection connection, Startup startup) {
    this.connection = connection;
    this.startup = startup;
    name = Optional.ofNullable(startup.settings().reportName()).orElseGet(Reporter::hostName);
    sender.scheduleWithFixedDelay(this::send, 0, INTERVAL.toMillis(), TimeUnit.MILLISECONDS);
  }

  private static String hostName() {
    try {
      return InetAddress.getLocalHost().getHostName();
    } catch (UnknownHostException e) { // its message begins with the name
      return e.getMessage().split(":")[0];
    }
  }

  /** Reports that the service has applied some updates, or why it has rejected them. */
  void report(Map<String, Update> updates, String rejection) {
    sender.execute(() -> {
      this.updates = updates;
      this.rejection = rejection;
      applied = rejection == null ? updates : applied;
      send();
    });
  }

  private Map<String, Object> reportOf(String directory) {
    Map<String, Object> report =
        new TreeMap<>(Map.of("kind", "grove-watch", "name", name, "path", directory, "into", startup.application()));
    Update update = updates.get(directory);
    report.put("applied", 0);
    if (update == null || update.age().compareTo(MAX_AGE) > 0) {
      return report;
    }
    report.put("missing", !update.nodes().containsKey(directory));
    if (applied.containsKey(directory) && (rejection == null || applied.get(directory).zxid() < update.zxid())) {
      report.put("applied", applied.get(directory).zxid());
    }
    if (rejection != null) {
      report.put("failed", update.zxid());
      report.put("error", "the service has rejected the configuration");
      report.put("output", rejection.substring(0, Math.min(rejection.length(), MAX_TEXT)));
    }
    return report;
  }

  private void send() {
    String group = startup.settings().report();
    try {
      for (String directory : startup.directories()) {
        Object lease = leases.getOrDefault(directory, "0");
        Map<String, Object> request = Map.of("group", group, "lease", lease, "report", reportOf(directory));
        leases.put(directory, connection.request("report", request).get("lease"));
      }
      warned = null;
    } catch (IOException | RuntimeException e) {
      if (connection.failure().isEmpty() && !e.toString().equals(warned)) { // the connection logs an outage
        warned = e.toString();
        LOG.warn("Cannot report to " + group + ", and retrying: " + e.getMessage());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Removes the reports. Without a connection, they expire. */
  @Override
  public void close() {
    Future<?> leaving = sender.submit(() -> {
      for (Object lease : leases.values()) {
        if (connection.failure().isEmpty()) {
          connection.request("report", Map.of("lease", lease, "leave", true));
        }
      }
      return null;
    });
    sender.shutdown();
    try {
      leaving.get(INTERVAL.toMillis(), TimeUnit.MILLISECONDS);
    } catch (ExecutionException | TimeoutException e) {
      LOG.debug("Cannot remove the reports", e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    sender.shutdownNow();
  }
}
