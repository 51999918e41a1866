package io.github.grovecoordination.nats;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;

/** The changes and gaps of one reply, on which this process has a claim. A second thread renews that claim. */
final class Page {
  private final String ack;
  private final Deque<Fields> unhandled; // empty once another process has got them
  private long confirmed; // when the request was sent that has last made or renewed the claim

  Page(Service.Answer answer) {
    ack = answer.reply().text("ack");
    unhandled = new ArrayDeque<>(answer.reply().objects("changes"));
    confirmed = answer.sent();
  }

  static boolean isGap(Fields item) {
    return item.text("kind").equals("gap");
  }

  String ack() {
    return ack;
  }

  synchronized Duration claimAge() {
    return Service.since(confirmed);
  }

  synchronized Optional<String> firstUnhandled() {
    return Optional.ofNullable(unhandled.peek()).map(item -> item.text("id"));
  }

  /** Returns the next gap, or the changes before the next gap. */
  synchronized List<Fields> peek(int most) {
    if (!unhandled.isEmpty() && isGap(unhandled.peek())) {
      return List.of(unhandled.peek());
    }
    return unhandled.stream().limit(most).takeWhile(item -> !isGap(item)).toList();
  }

  synchronized void markHandled(int count) {
    for (int i = 0; i < count; i++) {
      unhandled.poll();
    }
  }

  synchronized void renewed(Service.Answer answer) {
    if (answer.sent() - confirmed > 0) {
      confirmed = answer.sent();
    }
    if (answer.reply().flag("outdated")) {
      unhandled.clear();
    }
  }
}
