package io.github.grovecoordination.nats.stories;

import io.github.grovecoordination.nats.Data;
import io.github.grovecoordination.nats.GroveConnection;
import io.github.grovecoordination.nats.StreamChange;
import io.github.grovecoordination.nats.Subscription;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Does what .ci/mirrors.d/soak.py describes: Soak ROOT ADDRESS,ADDRESS... CA_FILE [subscribe] &lt;LOGIN. */
final class Soak {
  private static final int BANK_NODES = 32;

  private final String root;
  private final Map<String, Data> nodes = new HashMap<>();
  private long zxid;

  private Soak(String root) {
    this.root = root;
  }

  public static void main(String[] args) throws IOException, InterruptedException {
    String[] login = new String(System.in.readAllBytes(), StandardCharsets.UTF_8).split(":", 2);
    try (GroveConnection grove = GroveConnection.to(args[1]).caFile(Path.of(args[2])).login(login[0], login[1]).connect()) {
      if (args.length > 3) {
        Soak soak = new Soak(args[0]);
        grove.subscribeInBatches(Subscription.of("java", args[0]), 500, soak.nodes::clear, soak::apply);
      } else {
        grove.mirror(args[0], update -> show(update.fresh(), update.zxid(), update.nodes()));
      }
    }
  }

  private void apply(List<StreamChange> changes) {
    for (StreamChange change : changes) {
      if (change.zxid() > zxid && nodes.size() == BANK_NODES) {
        show(false, zxid, nodes);
      }
      if (!change.path().equals(root) && (change.zxid() >= zxid || nodes.isEmpty())) { // a batch can come again
        nodes.put(change.path(), change.data());
        zxid = change.zxid();
      }
    }
  }

  private static void show(boolean fresh, long zxid, Map<String, Data> nodes) {
    Map<String, String> encoded = new HashMap<>();
    nodes.forEach((path, data) -> encoded.put(path, Base64.getEncoder().encodeToString(data.bytes())));
    Output.print(Map.of("Fresh", fresh, "Zxid", zxid, "Nodes", encoded));
  }
}
