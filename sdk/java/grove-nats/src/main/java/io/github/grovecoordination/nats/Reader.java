package io.github.grovecoordination.nats;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Gets the changes for one call of subscribe, so it never acknowledges a change at which an earlier call has failed. */
final class Reader {
  static final int MAX_BATCH = 1000;

  private static final Duration PREFETCH_TIME = Duration.ofMillis(200); // for a page, because a crash repeats that page
  private static final Duration RENEW_TIME = Duration.ofSeconds(1); // between two renewals while the handler runs
  private static final Duration TRUST_TIME = Duration.ofSeconds(2); // of a claim without a renewal; a claim lasts 5 s

  private final Service service;
  private final Subscription subscription;
  private final int batch; // 0 for single changes
  private Page page; // the latest; null before the first reply
  private long max;
  private long waitMillis = 1000;

  Reader(Service service, Subscription subscription, int batch) {
    this.service = service;
    this.subscription = subscription;
    this.batch = batch;
    max = Math.max(batch, 1);
  }

  /** Delivers changes until the connection is closed. */
  <E extends Exception> void run(GapHandler<E> onGap, Handler<List<StreamChange>, E> handler)
      throws E, IOException, InterruptedException {
    try {
      while (fetch()) {
        deliver(page, onGap, handler);
      }
    } finally {
      giveBack();
    }
  }

  /** Acknowledges the last page, and waits for a page with changes. It returns false when the connection is closed. */
  private boolean fetch() throws IOException, InterruptedException {
    while (true) {
      Optional<Service.Answer> answer = insist(page, Map.of("max", max, "wait_ms", waitMillis));
      if (answer.isEmpty()) {
        return false;
      }
      page = new Page(answer.get());
      waitMillis = answer.get().reply().number("wait_ms");
      if (page.firstUnhandled().isPresent()) {
        return true;
      }
      service.link().pause(Backoff.FIRST.minus(page.claimAge())); // a server that does not wait must not cause a busy loop
    }
  }

  private <E extends Exception> void deliver(Page claimed, GapHandler<E> onGap, Handler<List<StreamChange>, E> handler)
      throws E, IOException, InterruptedException {
    long began = System.nanoTime();
    long handled = 0;
    Thread renewer = Threads.create(() -> keepClaim(claimed));
    renewer.start();
    try {
      for (List<Fields> items = take(claimed); !items.isEmpty(); items = take(claimed)) {
        if (Page.isGap(items.get(0))) {
          onGap.handle();
        } else {
          handler.handle(items.stream().map(StreamChange::of).toList());
        }
        claimed.markHandled(items.size());
        handled += items.size();
      }
    } finally {
      renewer.interrupt();
      Threads.despiteInterrupt(renewer::join); // no renewal may follow the next request
    }
    if (batch == 0 && !subscription.pool()) {
      long fit = PREFETCH_TIME.toNanos() * handled / Math.max(System.nanoTime() - began, 1);
      max = Math.min(Math.max(fit, 1), Math.min(4 * max, MAX_BATCH));
    }
  }

  /** Returns the next gap or the next changes of a page, if this process still has the claim on them. */
  private List<Fields> take(Page claimed) throws IOException, InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    if (claimed.claimAge().compareTo(TRUST_TIME) > 0) {
      renew(claimed);
    }
    return service.link().isClosed() ? List.of() : claimed.peek(Math.max(batch, 1));
  }

  private void keepClaim(Page claimed) {
    try {
      while (!service.link().isClosed()) {
        Thread.sleep(RENEW_TIME.toMillis());
        renew(claimed);
      }
    } catch (IOException | InterruptedException e) { // the next request for changes gets a final error again
      Link.LOG.log(Level.TRACE, "the renewals of a claim have ended", e);
    }
  }

  /** Acknowledges the handled changes, and keeps the others with this process. */
  private void renew(Page claimed) throws IOException, InterruptedException {
    Optional<String> working = claimed.firstUnhandled();
    if (working.isPresent()) {
      insist(claimed, Map.of("working", working.get())).ifPresent(claimed::renewed);
    }
  }

  /** Acknowledges the handled changes, and lets the next process have the others at once. Otherwise the claim expires. */
  private void giveBack() {
    if (page == null) {
      return;
    }
    Map<String, Object> request = request(page, Map.of("max", 0));
    page.firstUnhandled().ifPresent(id -> request.putAll(Map.of("unfinished", id, "batch", batch > 0)));
    service.link().tell(service.subject("next"), Fields.encode(request));
  }

  /** Repeats a request until it succeeds or its error is final. The result is empty when the connection is closed. */
  private Optional<Service.Answer> insist(Page last, Map<String, ?> fields) throws IOException, InterruptedException {
    Set<String> logged = new HashSet<>();
    try {
      return Optional.of(service.insist(service.subject("next"), request(last, fields), error -> {
        if (service.link().failure().isEmpty() && logged.add(error.getMessage())) { // the link logs its own failures
          Link.LOG.log(Level.WARNING, "the subscription " + subscription.name() + " is trying again: " + error.getMessage());
        }
        return true;
      }));
    } catch (IOException e) {
      if (service.link().isClosed()) {
        return Optional.empty();
      }
      throw e;
    }
  }

  private Map<String, Object> request(Page last, Map<String, ?> fields) {
    Map<String, Object> request = new HashMap<>(fields);
    request.put("name", subscription.name());
    request.put("paths", subscription.paths());
    request.put("pool", subscription.pool());
    request.put("ack", last == null ? "" : last.ack());
    return request;
  }
}
