package io.github.grovecoordination.nats;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Tests what only Java's updates promise. .ci/mirrors has the cases for all languages. */
class CopyTest {
  private final Copy copy = new Copy("/app", new TreeMap<>(Map.of("/app/min", Data.of("1"))), 7, 100);

  @Test
  void anUpdateStaysAsItIs() throws IOException {
    Update snapshot = copy.latest();
    assertTrue(copy.apply(reply("8", true, "/app/min"), 200));
    snapshot.nodes().get("/app/min").bytes()[0] = 'x';
    assertThrows(UnsupportedOperationException.class, snapshot.nodes()::clear);
    assertEquals("{/app/min=1}", snapshot.nodes().toString());
    assertEquals("{/app/min= 20 }", copy.latest().nodes().toString());
    assertEquals(List.of(100L, 200L), List.of(snapshot.confirmed(), copy.latest().confirmed()));
  }

  @Test
  void aTransactionArrivesWhole() throws IOException {
    assertFalse(copy.apply(reply("8-0-2", false, "/app/min"), 200));
    assertEquals(100, copy.latest().confirmed());
    assertTrue(copy.apply(reply("8", true, "/app/max"), 300));
    assertEquals(List.of("/app/min", "/app/max"), copy.latest().changes().stream().map(Change::path).toList());
    assertEquals(8, copy.latest().zxid());
  }

  private static Fields reply(String after, boolean current, String path) throws IOException {
    Map<String, String> headers = Map.of("Grove-Kind", "changed", "Grove-Path", path, "Grove-Zxid", "8");
    List<?> messages = List.of(Map.of("headers", headers, "body", " 20 "));
    return Fields.parse(Fields.encode(Map.of("after", after, "current", current, "messages", messages)));
  }
}
