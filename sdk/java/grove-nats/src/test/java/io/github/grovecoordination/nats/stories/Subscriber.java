package io.github.grovecoordination.nats.stories;

import io.github.grovecoordination.nats.GapHandler;
import io.github.grovecoordination.nats.GroveConnection;
import io.github.grovecoordination.nats.StreamChange;
import io.github.grovecoordination.nats.Subscription;
import io.nats.client.Connection;
import io.nats.client.ConnectionListener;
import io.nats.client.Options;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;

/** Runs a subscription. .ci/nats.d/subscriptions.py describes the arguments and the output. */
final class Subscriber {
  private static final AtomicReference<Connection> CONNECTION = new AtomicReference<>();

  private Subscriber() {}

  public static void main(String[] args) throws IOException, InterruptedException {
    String[] login = args[0].split(":", 2);
    String mode = args[3];
    String fault = args[4];
    Subscription subscription = new Subscription(args[2], List.of(args).subList(5, args.length), mode.equals("pool"));
    GapHandler<IOException> onGap = () -> {
      Output.print(List.of("gap"));
      if (fault.equals("gap")) {
        Runtime.getRuntime().halt(1);
      }
    };
    Thread flooding = new Thread(Subscriber::flood);
    flooding.setDaemon(true);
    flooding.start();
    try (GroveConnection grove = GroveConnection.to(args[1])
        .caFile(Path.of(System.getenv("SSL_CERT_FILE")))
        .login(login[0], login[1])
        .options(Subscriber::configure)
        .connect()) {
      for (int call = 0; call < 2; call++) { // the second call must not acknowledge the change at which the first has failed
        try {
          if (mode.equals("batch")) {
            grove.subscribeInBatches(subscription, 10, onGap, changes -> handle(changes, fault));
          } else {
            grove.subscribe(subscription, onGap, change -> handle(List.of(change), fault));
          }
        } catch (ArithmeticException e) {
          System.err.println(e);
        }
      }
    }
  }

  private static void handle(List<StreamChange> changes, String fault) throws InterruptedException {
    Output.print(List.of("call", changes.size()));
    for (StreamChange c : changes) {
      Output.print(List.of("change", c.kind(), c.path(), c.data(), c.id(), c.zxid(), c.deliveries()));
      if (c.data().text().equals(fault)) {
        throw new ArithmeticException("the handler fails");
      } else if (c.data().text().equals("slow")) {
        Thread.sleep(8000);
        Output.print(List.of("finished"));
      }
    }
  }

  /** The story needs the program at the first member, even if a busy machine takes long to load the classes of TLS. */
  private static void configure(Options.Builder options) {
    options.noRandomize().connectionListener(Subscriber::noteMove);
    if (CONNECTION.get() == null) {
      options.connectionTimeout(Duration.ofSeconds(20));
    }
  }

  private static void noteMove(Connection connection, ConnectionListener.Events event) {
    if (event == ConnectionListener.Events.CONNECTED && CONNECTION.getAndSet(connection) != null) {
      Output.print(List.of("moved"));
    }
  }

  private static void flood() {
    try {
      if (System.in.read() >= 0) {
        for (int i = 0; i < 16; i++) {
          CONNECTION.get().publish("flood", new byte[1 << 20]);
        }
      }
    } catch (IOException | IllegalStateException e) {
      System.err.println(e);
    }
  }
}
