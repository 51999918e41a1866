package io.github.grovecoordination.nats;

import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;

/** The pauses after failures. They double, and vary so that programs that have failed together take turns. */
final class Backoff {
  static final Duration FIRST = Duration.ofMillis(20);

  private final long longest;
  private long pause = FIRST.toMillis();

  Backoff(Duration longest) {
    this.longest = longest.toMillis();
  }

  Duration next() {
    long millis = ThreadLocalRandom.current().nextLong(pause / 2, pause);
    pause = Math.min(2 * pause, longest);
    return Duration.ofMillis(millis);
  }

  void reset() {
    pause = FIRST.toMillis();
  }
}
