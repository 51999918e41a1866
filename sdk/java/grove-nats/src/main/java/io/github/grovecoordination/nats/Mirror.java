package io.github.grovecoordination.nats;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ThreadLocalRandom;

/** Loads a snapshot, follows its changes, and starts again whenever a change may be missing. */
final class Mirror {
  private static final Duration POLL_TIME = Duration.ofMillis(500); // the least time from an empty reply's request to the next
  private static final Duration RESUME_TIME = Duration.ofSeconds(15); // for which it repeats a request before it starts again

  private final Service service;
  private final String root;
  private Copy copy; // null while it needs a snapshot
  private Map<String, Object> follow; // the next request for changes

  Mirror(Service service, String root) {
    this.service = service;
    this.root = root;
  }

  /** Waits for the next update. It returns null when the connection is closed. */
  Update next() throws IOException, InterruptedException {
    String logged = "";
    while (true) {
      try {
        if (copy == null) {
          load();
          return copy.latest();
        } else if (follow()) {
          return copy.latest();
        }
      } catch (IOException e) {
        if (service.link().isClosed()) {
          return null;
        } else if (service.isFinal(e)) {
          throw e;
        } else if (!logged.equals(e.getMessage()) && service.link().failure().isEmpty()) { // the link logs its own failures
          logged = e.getMessage();
          Link.LOG.log(Level.WARNING, "the copy of " + root + " is starting again: " + logged);
        }
        copy = null;
        service.link().pause(Duration.ofMillis(ThreadLocalRandom.current().nextLong(500, 1500))); // copies take turns
      }
    }
  }

  private void load() throws IOException, InterruptedException {
    service.link().awaitSession(RESUME_TIME);
    long began = System.nanoTime();
    SortedMap<String, Data> nodes = new TreeMap<>();
    String subject = service.subject("snapshot");
    Fields page;
    do {
      page = service.ask(subject, Map.of("path", root));
      for (Fields node : page.objects("nodes")) {
        if (node.flag("data_truncated")) {
          throw new IOException("the data of " + node.text("path") + " is larger than a message of NATS");
        }
        nodes.put(node.text("path"), node.data("data"));
      }
      subject = page.text("next");
    } while (!subject.isEmpty());
    if (!page.has("follow")) {
      throw new IOException("a copy without an account needs Grove 0.11 or later");
    }
    follow = page.object("follow").values();
    follow.put("wait_ms", 1000);
    copy = new Copy(root, nodes, page.number("zxid"), began);
  }

  /** Asks for the next changes, also while the connection moves to another member, and reports whether there is an update. */
  private boolean follow() throws IOException, InterruptedException {
    long began = System.nanoTime();
    Service.Answer answer =
        service.insist(service.subject("follow"), follow, error -> Service.since(began).compareTo(RESUME_TIME) < 0);
    follow.put("after", answer.reply().text("after"));
    if (copy.apply(answer.reply(), answer.sent())) {
      return true;
    }
    if (answer.reply().objects("messages").isEmpty()) { // the server answers at once while many requests of the login wait
      service.link().pause(POLL_TIME.minus(Service.since(began)));
    }
    return false;
  }
}
