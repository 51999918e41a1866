package io.github.grovecoordination.nats;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.nats.client.impl.NatsServerPool;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests the connection with a secured member. The stories in .ci test mirrors and subscriptions in all languages. */
@Timeout(300)
class GroveConnectionIT {
  private static final Duration PATIENCE = Duration.ofMinutes(2);
  private static final ExecutorService THREADS = Executors.newCachedThreadPool();

  private static Member member;

  @TempDir Path folder;
  private final AtomicReference<Update> latest = new AtomicReference<>();

  @BeforeAll
  static void start(@TempDir Path cluster) throws Exception {
    member = new Member(cluster.resolve("cluster"));
    member.start();
    member.admin("space add shop /shop");
    member.admin("role add shop.reader /shop:r");
  }

  @AfterAll
  static void stop() throws InterruptedException {
    THREADS.shutdownNow();
    member.stop();
  }

  @Test
  void aMirrorStartsInAnOutageAndAgesInTheNext() throws Exception {
    member.admin("create /shop/outage 1");
    member.stop();
    Future<?> mirror;
    try (GroveConnection grove = asAdmin("127.0.0.1").connect()) {
      mirror = mirror(grove);
      await(() -> grove.failure().orElse("").contains("Connection refused"));
      member.start();
      awaitNode("/shop/outage", "1");
      member.stop();
      await(() -> latest.get().age().toSeconds() >= 4);
      member.start();
      member.admin("set /shop/outage 2");
      awaitNode("/shop/outage", "2");
      await(() -> latest.get().age().toSeconds() < 3);
    }
    mirror.get();
  }

  @Test
  void aMirrorOutlastsARotationAndEndsAtARevocation() throws Exception {
    String first = member.admin("user add shop.web --service --role shop.reader");
    Path login = Files.writeString(folder.resolve("login"), "shop.web:" + first);
    member.admin("create /shop/rotation 1");
    try (GroveConnection grove = asAdmin("127.0.0.1").loginFile(login).connect()) {
      Future<?> mirror = mirror(grove);
      awaitNode("/shop/rotation", "1");
      String password = member.admin("user password shop.web");
      await(() -> grove.failure().orElse("").contains("wrong or revoked"));
      Files.writeString(login, "shop.web:" + password);
      member.admin("set /shop/rotation 2");
      awaitNode("/shop/rotation", "2");

      password = member.admin("user password shop.web");
      assertInstanceOf(RefusedException.class, assertThrows(ExecutionException.class, mirror::get).getCause());
      Files.writeString(login, "shop.web:" + password);
      await(() -> grove.failure().isEmpty());
    }
  }

  @Test
  void aWrongLoginEndsTheFirstCall() throws Exception {
    try (GroveConnection grove = asAdmin("127.0.0.1").login("nobody", "wrong").connect()) {
      assertEquals(-115, assertThrows(RefusedException.class, () -> grove.mirror("/shop", latest::set)).code());
    }
  }

  @Test
  void theCertificateMustNameTheHost() throws Exception {
    try (GroveConnection grove = asAdmin("localhost").options(options -> options.serverPool(new Loopback())).connect()) {
      assertTrue(grove.awaitConnected(PATIENCE), grove.failure().toString());
    }
    try (GroveConnection grove = asAdmin("other.test")
        .options(options -> options.serverPool(new Loopback()).connectionTimeout(PATIENCE)).connect()) {
      await(() -> grove.failure().orElseThrow().startsWith("cannot connect"));
      String first = grove.failure().orElseThrow();
      assertTrue(first.contains("No subject alternative DNS name matching other.test"), first);
    }
  }

  @Test
  void theCaFileCanBeReplaced() throws Exception {
    Path ca = new Member(folder.resolve("other")).adminFile("ca.pem");
    try (GroveConnection grove = asAdmin("127.0.0.1").caFile(ca).connect()) {
      await(() -> grove.failure().orElseThrow().contains("SSLHandshakeException"));
      Files.copy(member.adminFile("ca.pem"), ca, StandardCopyOption.REPLACE_EXISTING);
      assertTrue(grove.awaitConnected(PATIENCE), grove.failure().toString());
    }
  }

  @Test
  void theConnectionOutlivesAnError() throws Exception {
    AtomicInteger calls = new AtomicInteger();
    GroveConnection.Builder builder = asAdmin("127.0.0.1").options(options -> {
      if (calls.incrementAndGet() == 2) { // the first call only checks the settings
        throw new OutOfMemoryError();
      }
    });
    try (GroveConnection grove = builder.connect()) {
      assertTrue(grove.awaitConnected(PATIENCE), grove.failure().toString());
    }
  }

  @Test
  void aRequestReturnsItsReplyOrItsError() throws Exception {
    member.admin("create /shop/tea 400");
    try (GroveConnection grove = asAdmin("127.0.0.1").connect()) {
      grove.awaitConnected(PATIENCE);
      Map<String, Object> reply = grove.request("get", Map.of("path", "/shop/tea"));
      assertEquals(List.of("400", 0L), List.of(reply.get("data"), reply.get("version")));
      assertEquals(-101, assertThrows(RefusedException.class, () -> grove.request("get", Map.of("path", "/none"))).code());
    }
  }

  @Test
  void aHandlerThatClosesTheConnectionStillAcknowledges() throws Exception {
    List<String> paths = List.of("/jobs", "/jobs/1", "/jobs/2", "/jobs/3");
    for (String path : paths) {
      member.admin("create " + path);
    }
    List<String> handled = new ArrayList<>();
    while (handled.size() < paths.size()) {
      GroveConnection grove = asAdmin("127.0.0.1").connect();
      grove.subscribe(Subscription.of("jobs", "/jobs"), () -> {}, change -> {
        handled.add(change.path());
        grove.close();
      });
    }
    assertEquals(paths, handled);
  }

  private static GroveConnection.Builder asAdmin(String host) {
    return GroveConnection.to("tls://" + host + ":" + member.natsPort())
        .caFile(member.adminFile("ca.pem"))
        .loginFile(member.adminFile("login"));
  }

  private Future<?> mirror(GroveConnection grove) {
    return THREADS.submit(() -> {
      grove.mirror("/shop", latest::set);
      return null;
    });
  }

  private void awaitNode(String path, String data) throws InterruptedException {
    await(() -> latest.get() != null && Data.of(data).equals(latest.get().nodes().get(path)));
  }

  private static void await(BooleanSupplier condition) throws InterruptedException {
    for (long began = System.nanoTime(); !condition.getAsBoolean(); Thread.sleep(50)) {
      assertTrue(Service.since(began).compareTo(PATIENCE) < 0, "the condition does not come true");
    }
  }

  /** Resolves every name to this machine. */
  private static final class Loopback extends NatsServerPool {
    @Override
    public List<String> resolveHostToIps(String host, boolean onlyOne, boolean ipv6) {
      return List.of("127.0.0.1");
    }
  }
}
