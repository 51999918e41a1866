package io.github.grovecoordination.nats.stories;

import io.github.grovecoordination.nats.GroveConnection;
import io.github.grovecoordination.nats.RefusedException;
import java.io.IOException;
import java.nio.file.Path;

/** Prints what the programs of examples/nats-copy print, for .ci/nats.d/copies.py: Copies ROOT URL,URL... */
final class Copies {
  private static final int AUTH_FAILED = -115;

  private Copies() {}

  public static void main(String[] args) throws IOException, InterruptedException {
    GroveConnection.Builder builder = GroveConnection.to(args[1]);
    String caFile = System.getenv("SSL_CERT_FILE");
    if (caFile != null && args[1].startsWith("tls:")) {
      builder.caFile(Path.of(caFile));
    }
    try (GroveConnection grove = builder.connect()) {
      grove.mirror(args[0], update -> {
        if (update.fresh()) {
          System.err.println("starting again");
        }
        Output.print(update.nodes());
      });
    } catch (RefusedException e) {
      System.err.println(e.code() == AUTH_FAILED ? "authorization violation" : e);
      System.exit(1);
    }
  }
}
