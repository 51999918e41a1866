package io.github.grovecoordination.nats.stories;

import io.github.grovecoordination.nats.GroveConnection;
import io.github.grovecoordination.nats.Subscription;
import java.io.IOException;

/** A subscription for cmd/internal/checks/subscribers, which describes the output: Subscribe SERVERS ACK_WAIT grove */
final class Subscribe {
  private Subscribe() {}

  public static void main(String[] args) throws IOException, InterruptedException {
    GroveConnection grove = GroveConnection.to(args[0]).connect();
    Runtime.getRuntime().addShutdownHook(new Thread(grove::close));
    say("ready");
    grove.subscribe(Subscription.of("java-durable", "/events"), () -> say("gap"), change -> {
      if (!change.path().equals("/events")) {
        say(change.path().substring("/events/".length()));
      }
    });
  }

  private static void say(String what) {
    System.out.println("durable-library " + what);
  }
}
