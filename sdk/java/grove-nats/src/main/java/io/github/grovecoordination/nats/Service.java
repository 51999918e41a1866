package io.github.grovecoordination.nats;

import java.io.IOException;
import java.net.ProtocolException;
import java.time.Duration;
import java.util.Map;
import java.util.function.Predicate;

/** Sends requests to Grove's service, whose subjects begin with prefix. */
record Service(Link link, String prefix) {
  /** The timeout of a ping, and of a request beyond the time for which it asks the server to wait. */
  static final Duration TIMEOUT = Duration.ofSeconds(3);

  private static final Duration LONGEST_PAUSE = Duration.ofMillis(500);

  /** A reply, and the time of System.nanoTime at which its request was sent. */
  record Answer(Fields reply, long sent) {}

  String subject(String name) {
    return prefix + "." + name;
  }

  /** Returns the reply to a request, or throws the error in that reply. */
  Fields ask(String subject, Map<String, ?> request) throws IOException, InterruptedException {
    long wait = request.get("wait_ms") instanceof Number millis ? millis.longValue() : 0;
    Session session = link.session();
    Fields reply = Fields.parse(session.request(subject, Fields.encode(request), TIMEOUT.plusMillis(wait)));
    if (!reply.has("error")) {
      return reply;
    }
    Fields error = reply.object("error");
    if (error.number("code") == RefusedException.AUTH_FAILED && link.canReplaceLogin()) {
      session.end(); // the file may have a new login
      throw new IOException(error.text("text"));
    }
    if (error.number("code") == RefusedException.CONNECTION_LOSS) { // a write may have been applied
      throw new IOException(error.text("text"));
    }
    throw new RefusedException((int) error.number("code"), error.text("text"));
  }

  /** Repeats a request until it succeeds, its error is final, or again returns false for its error. */
  Answer insist(String subject, Map<String, ?> request, Predicate<IOException> again) throws IOException, InterruptedException {
    Backoff backoff = new Backoff(LONGEST_PAUSE);
    while (true) {
      link.awaitSession(TIMEOUT);
      long sent = System.nanoTime();
      try {
        return new Answer(ask(subject, request), sent);
      } catch (IOException e) {
        if (isFinal(e) || !again.test(e)) {
          throw e;
        }
      }
      link.awaitRetry(backoff.next());
    }
  }

  /** Reports whether another attempt would get the same error. */
  boolean isFinal(IOException error) {
    return link.isClosed() || error instanceof ProtocolException || error instanceof RefusedException refused && refused.isFinal();
  }

  static Duration since(long nanoTime) {
    return Duration.ofNanos(System.nanoTime() - nanoTime);
  }
}
