package io.github.grovecoordination.nats;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.nats.client.Options;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SettingsTest {
  @TempDir Path folder;

  @Test
  void editorsSaveTheSameLoginInDifferentWays() throws IOException {
    for (byte[] saved : List.of(
        "ann:thé:1".getBytes(UTF_8),
        "\uFEFFann:thé:1\r\n".getBytes(UTF_8),
        "\n ann:thé:1\u200B\u00A0\n\n".getBytes(UTF_8),
        "ann:thé:1\n".getBytes(UTF_16),
        "\uFEFFann:thé:1\r\n".getBytes(UTF_16LE))) {
      assertEquals(new Login("ann", "thé:1"), new Login.PasswordFile(Files.write(folder.resolve("login"), saved)).read());
    }
  }

  @Test
  void aBadFileIsNamedWithItsFault() throws IOException {
    Path file = folder.resolve("file");
    assertEquals(file + ": no such file", failure(builder().loginFile(file)));
    assertEquals(file + ": the file is empty", failure(builder().tokenFile(Files.writeString(file, "\n"))));
    assertEquals(file + ": the file must hold USER:PASSWORD", failure(builder().loginFile(Files.writeString(file, "secret"))));
    assertEquals(file + ": the file must have only one line", failure(builder().loginFile(Files.writeString(file, "a:b\nc:d"))));
    assertEquals(file + ": the file is not UTF-8", failure(builder().loginFile(Files.writeString(file, "a:thé!", ISO_8859_1))));
    for (String text : List.of("", "no certificate")) {
      String failure = failure(builder().caFile(Files.writeString(file, text)));
      assertTrue(failure.startsWith(file + ": the file must hold certificates in the PEM format"), failure);
    }
  }

  @Test
  void aUrlCannotAvoidTheCheckOfTheCertificate() {
    for (String scheme : List.of("ws", "wss", "opentls")) {
      GroveConnection.Builder builder = GroveConnection.to(scheme + "://ann:secret@127.0.0.1:1");
      String failure = assertThrows(IllegalArgumentException.class, builder::connect).getMessage();
      assertEquals("the URL of 127.0.0.1:1 must begin with tls:// or nats://", failure);
    }
  }

  @Test
  void aSubscriptionNeedsANameAndAbsolutePaths() {
    assertEquals(List.of("/", "/a", "/b c"), Subscription.of("name", "/b c", "/a", "/", "/a").paths());
    for (String name : List.of("", "a.b", "a b", "a*", "a/b", "x".repeat(256))) {
      assertThrows(IllegalArgumentException.class, () -> Subscription.of(name, "/a"), name);
    }
    for (String path : List.of("", "a", "/a/", "/a//b")) {
      assertThrows(IllegalArgumentException.class, () -> Subscription.of("name", path), path);
    }
    assertThrows(IllegalArgumentException.class, () -> Subscription.of("name"));
  }

  @Test
  void aConnectionTriesAdvertisedMembersBeforeTheMemberThatItHasLeft() {
    Servers servers = new Servers(Options.builder().server("tls://a:1,tls://b:1").noRandomize().build());
    URI first = servers.next();
    servers.leave(first, List.of("c:1", "a:1"));
    List<String> turns = Stream.generate(servers::next).limit(4).map(URI::toString).toList();
    assertEquals(List.of("tls://b:1", "tls://c:1", "tls://a:1", "tls://b:1"), turns);
  }

  private static GroveConnection.Builder builder() {
    return GroveConnection.to("tls://127.0.0.1:1");
  }

  private static String failure(GroveConnection.Builder builder) {
    return assertThrows(IOException.class, builder::connect).getMessage();
  }
}
