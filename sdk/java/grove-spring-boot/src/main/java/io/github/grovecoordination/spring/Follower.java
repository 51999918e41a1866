package io.github.grovecoordination.spring;

import io.github.grovecoordination.nats.GroveConnection;
import io.github.grovecoordination.nats.Update;
import java.time.Duration;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.boot.context.event.ApplicationStartedEvent;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationEvent;
import org.springframework.context.ApplicationListener;
import org.springframework.context.event.ContextClosedEvent;

/** Follows Grove once the service has started. It applies or rejects each change, saves a good change, and reports the result. */
final class Follower implements ApplicationListener<ApplicationEvent> {
  private static final Log LOG = LogFactory.getLog(Follower.class);
  private static final Duration CONFIRM_INTERVAL = Duration.ofSeconds(5); // for the time of the saved copy
  private static final Duration STOP_TIME = Duration.ofSeconds(10);

  private final ApplicationContext context;
  private final Startup startup;
  private final Refresher refresher;
  private final Thread thread = new Thread(this::run, "grove-config");

  private volatile Mirrors mirrors;
  private volatile Map<String, Update> applied = Map.of();
  private volatile String rejection;

  Follower(ApplicationContext context, Startup startup, Refresher refresher) {
    this.context = context;
    this.startup = startup;
    this.refresher = refresher;
    thread.setDaemon(true);
  }

  @Override
  public void onApplicationEvent(ApplicationEvent event) {
    if (event instanceof ApplicationStartedEvent started && started.getApplicationContext() == context) {
      if (startup.fallbackCause().isEmpty()) {
        save();
      }
      thread.start();
    } else if (event instanceof ContextClosedEvent closed && closed.getApplicationContext() == context) {
      thread.interrupt();
      try {
        thread.join(STOP_TIME.toMillis());
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private void run() {
    try {
      GroveConnection connection = connect();
      try (Mirrors opened = new Mirrors(connection, startup.directories());
          Reporter reporter = startup.settings().report() == null ? null : new Reporter(connection, startup)) {
        mirrors = opened;
        follow(reporter);
      }
    } catch (InterruptedException e) {
      LOG.debug("The service is stopping");
    }
  }

  /** Waits until the files of the login are readable. The start has logged why they are not. */
  private GroveConnection connect() throws InterruptedException {
    while (true) {
      try {
        return startup.settings().connect();
      } catch (ConfigurationException e) {
        Thread.sleep(CONFIRM_INTERVAL.toMillis());
      }
    }
  }

  private void follow(Reporter reporter) throws InterruptedException {
    Map<String, Update> known = Map.of();
    Copy judged = null;
    while (true) {
      Optional<Map<String, Update>> updates = mirrors.await(known, CONFIRM_INTERVAL);
      if (updates.isPresent()) {
        known = updates.get();
        Copy copy = Copy.of(known, startup.names());
        if (!copy.equals(judged)) {
          judged = copy;
          rejection = judge(copy);
        }
        applied = rejection == null ? known : applied;
        if (reporter != null) {
          reporter.report(known, rejection);
        }
      }
      if (rejection == null && !applied.isEmpty() && (startup.store().failure() != null || !startup.store().confirm(confirmed()))) {
        save();
      }
    }
  }

  /** Applies a copy and returns null, or returns why the service rejects it. */
  private String judge(Copy copy) {
    try {
      Set<String> keys = refresher.apply(copy);
      if (!keys.isEmpty()) {
        LOG.info("Applied a change of " + keys);
      }
      startup.store().write(copy);
      return null;
    } catch (RuntimeException | Error e) {
      String cause = ConfigurationException.describe(e);
      LOG.error("Rejected the configuration in Grove, and keeping the last good configuration: " + cause);
      startup.store().noteRejected(copy);
      return cause;
    }
  }

  private void save() {
    startup.store().write(refresher.inUse());
    startup.store().confirm(confirmed());
  }

  /** Returns when the configuration in use was last known to be that in Grove. */
  private Instant confirmed() {
    return applied.values().stream().map(Update::age).max(Duration::compareTo).map(Instant.now()::minus).orElse(startup.confirmed());
  }

  /** Returns the details of the health indicator. They quote no file. */
  Map<String, Object> health() {
    Map<String, Object> details = new LinkedHashMap<>();
    details.put("ageSeconds", Duration.between(confirmed(), Instant.now()).toSeconds());
    details.put("rejected", rejection != null);
    Optional.ofNullable(mirrors).flatMap(Mirrors::failure).ifPresent(text -> details.put("connectionError", text));
    Optional.ofNullable(startup.store().failure()).ifPresent(text -> details.put("saveError", text));
    return details;
  }
}
