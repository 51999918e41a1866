package io.github.grovecoordination.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.InputStream;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Uses the extension as a user's test does. */
class GroveExtensionIT {
  @RegisterExtension
  static GroveExtension grove =
      new GroveExtension().withFiles("src/test/resources/files", "/shop/config").withRules("src/test/resources/rules");

  @Test
  void theFilesAreNodesAndTheRulesProtectThem() throws Exception {
    GroveException refusal =
        assertThrows(GroveException.class, () -> grove.run("set", "/shop/config/application.yml", "{min: 3, max: 2}"));
    assertTrue(refusal.getMessage().contains("min is above max"), refusal.getMessage());
    assertEquals("min: 1\nmax: 10", grove.run("get", "/shop/config/application.yml").strip());
  }

  @Test
  void eachAddressSpeaksItsProtocol() throws Exception {
    assertEquals("imok", ask("tcp://" + grove.zookeeper(), "ruok", 4));
    assertEquals("INFO", ask(grove.nats(), "", 4));
    assertTrue(download(grove.http() + "/v1/status").contains("\"serving\":true"));
    assertTrue(download(grove.etcd() + "/version").contains("etcdserver"));
    assertEquals(grove.nats(), System.getProperty("grove.test.nats"));
  }

  @Nested
  class WithAServerForEachTest {
    @RegisterExtension
    GroveExtension own = new GroveExtension().withSetting("nats.enabled", "false");

    @RepeatedTest(2)
    void theTestFindsNothingOfTheLastTest() throws Exception {
      own.run("create", "/once");
      assertEquals(own.zookeeper(), System.getProperty("grove.test.zookeeper"));
      assertEquals("a setting has turned off the port nats", assertThrows(GroveException.class, own::nats).getMessage());
      assertEquals("config\n", grove.run("ls", "/shop"));
    }
  }

  private static String ask(String url, String request, int length) throws Exception {
    URI address = URI.create(url);
    try (Socket socket = new Socket(address.getHost(), address.getPort())) {
      socket.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
      return new String(socket.getInputStream().readNBytes(length), StandardCharsets.UTF_8);
    }
  }

  private static String download(String url) throws Exception {
    try (InputStream in = URI.create(url).toURL().openStream()) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
  }
}
