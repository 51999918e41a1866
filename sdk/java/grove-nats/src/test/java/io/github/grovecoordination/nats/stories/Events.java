package io.github.grovecoordination.nats.stories;

import io.github.grovecoordination.nats.Data;
import io.github.grovecoordination.nats.GroveConnection;
import io.github.grovecoordination.nats.RefusedException;
import io.github.grovecoordination.nats.Update;
import java.io.IOException;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Runs one mirror of /app for each service, and prints its events for .ci/mirrors.d/cases.py: Events URL SERVICE... */
final class Events {
  private Events() {}

  public static void main(String[] args) {
    List.of(args).subList(1, args.length).forEach(service -> new Thread(() -> trace(args[0], service)).start());
  }

  private static void trace(String url, String service) {
    String end = "failed"; // also after the program has closed the connection
    try {
      GroveConnection grove = GroveConnection.to(url).service(service).connect();
      grove.mirror("/app", update -> {
        Output.print(List.of(service, event(update)));
        if (update.nodes().containsKey("/app/close")) {
          grove.close();
        }
        if (update.nodes().containsKey("/app/stop")) {
          CompletableFuture.delayedExecutor(100, TimeUnit.MILLISECONDS).execute(Thread.currentThread()::interrupt);
        }
      });
    } catch (RefusedException e) {
      end = "refused";
    } catch (InterruptedException e) {
      end = "stopped";
    } catch (IOException e) {
      System.err.println(service + ": " + e);
    }
    Output.print(List.of(service, List.of(end)));
  }

  private static List<?> event(Update update) {
    List<?> changes = update.changes().stream().map(change -> List.of(change.kind(), change.path(), hex(change.data()))).toList();
    Map<String, String> nodes = new HashMap<>();
    update.nodes().forEach((path, data) -> nodes.put(path, hex(data)));
    return List.of(update.fresh() ? "fresh" : "update", changes, nodes, update.zxid(), update.age().toNanos() / 1e9);
  }

  private static String hex(Data data) {
    return HexFormat.of().formatHex(data.bytes());
  }
}
