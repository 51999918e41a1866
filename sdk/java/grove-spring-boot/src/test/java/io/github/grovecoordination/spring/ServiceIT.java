package io.github.grovecoordination.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@link Shop} as a process with a service account, beside three secured members. */
@Timeout(value = 20, unit = TimeUnit.MINUTES)
class ServiceIT {
  private static final Duration PATIENCE = Duration.ofMinutes(3);

  private final int port = Cluster.freePorts(1);
  private final HttpClient http = HttpClient.newHttpClient();

  @TempDir
  private Path directory;
  private Cluster cluster;
  private Process service;

  @BeforeEach
  void startCluster() throws Exception {
    cluster = new Cluster(directory);
    cluster.start();
    cluster.must("user add ann");
    cluster.must("space add shop /shop --owner ann");
    cluster.must("role add shop.service /shop/files:r /shop/hosts:crwd");
    saveLogin(cluster.must("user add shop.web --service --role shop.service"));
  }

  @AfterEach
  void stop() {
    if (service != null) {
      Cluster.kill(service);
    }
    cluster.close();
  }

  @Test
  void aServiceFollowsItsConfigurationThroughFailures() throws Exception {
    write(1, 10, "hello");
    cluster.must("import files /shop/files");
    startService("hello 1-10");
    applies(20, 100); // changes both imports in one transaction
    assertFalse(log().contains("Rejected"), log());

    rejects(200, 100, "hello", "pool.ordered: min must not exceed max");
    assertEquals("hello 20-100", get("/"));
    assertTrue(get("/actuator/health").contains("\"rejected\":true"));
    rejects(2, 3, "rude", "the greeting is rude");
    Cluster.kill(service);
    startService("hello 20-100"); // the last run has rejected these files
    await("a failing host", () -> cluster.must("members /shop/hosts").contains("failing"));

    Cluster.kill(service);
    await("the end of the reports", () -> cluster.must("members /shop/hosts").isEmpty());
    write(2, 501, "hello");
    cluster.must("import files /shop/files");
    startService("hello 20-100"); // no run has seen these files
    applies(3, 30);

    Cluster.kill(service);
    await("the end of the reports", () -> cluster.must("members /shop/hosts").isEmpty());
    write(2, 3, "hi");
    cluster.must("import files /shop/files");
    try (ServerSocket taken = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
      launch();
      assertEquals(1, service.waitFor(), taken + log());
    }
    startService("hi 2-3");
    assertFalse(log().contains("from the saved copy"), log()); // the files have not caused that failure

    cluster.killLeader();
    applies(4, 40);
    cluster.start();

    String password = cluster.must("user password shop.web");
    await("the refusal", () -> get("/actuator/health").contains("revoked"));
    saveLogin(password);
    applies(5, 50);

    cluster.killAll();
    await("an old copy", () -> age() >= 8);
    Cluster.kill(service);
    startService("hello 5-50");
    assertTrue(age() >= 8 && get("/actuator/health").startsWith("{\"status\":\"UP\""), get("/actuator/health"));
    cluster.start();
    applies(6, 60);
    await("a young copy", () -> age() < 5);

    service.destroy();
    service.waitFor();
    assertEquals("", cluster.must("members /shop/hosts"));
  }

  private void saveLogin(String password) throws IOException {
    Files.writeString(directory.resolve("web.login"), "shop.web:" + password);
  }

  private void write(int min, int max, String greeting) throws IOException {
    Path common = Files.createDirectories(directory.resolve("files/common"));
    Path config = Files.createDirectories(directory.resolve("files/config"));
    Files.writeString(common.resolve("application.properties"), "pool.min=" + min + "\ngreeting=" + greeting);
    Files.writeString(config.resolve("application-prod.yml"), "pool:\n  max: " + max);
  }

  private Cluster.Result publish() throws IOException, InterruptedException {
    return cluster.run("import files /shop/files --wait-for /shop/hosts --min-hosts 2");
  }

  private void applies(int min, int max) throws Exception {
    write(min, max, "hello");
    Cluster.Result result = publish();
    assertEquals(0, result.status(), result.output() + log());
    assertEquals("hello " + min + "-" + max, get("/"));
  }

  private void rejects(int min, int max, String greeting, String message) throws Exception {
    write(min, max, greeting);
    Cluster.Result result = publish();
    assertTrue(result.status() == 1 && result.output().contains(message), result.output() + log());
  }

  private void launch() throws IOException {
    service = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
        "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", System.getProperty("java.class.path"), Shop.class.getName(),
        "--server.address=127.0.0.1", "--server.port=" + port, "--management.endpoint.health.show-details=always",
        "--spring.profiles.active=prod", "--spring.config.import=grove:/shop/files/common,grove:/shop/files/config",
        "--grove.servers=" + cluster.natsUrls(), "--grove.ca-file=grove-cluster/users/admin/ca.pem", "--grove.login-file=web.login",
        "--grove.report=/shop/hosts", "--grove.state-dir=state", "--grove.start-timeout=30s")
        .directory(directory.toFile())
        .redirectErrorStream(true)
        .redirectOutput(directory.resolve("service.log").toFile())
        .start();
  }

  private void startService(String greeting) throws Exception {
    launch();
    await("the start", () -> log().contains("Started Shop") || !service.isAlive());
    assertTrue(service.isAlive(), log());
    assertEquals(greeting, get("/"), log());
  }

  private String log() throws IOException {
    return Files.readString(directory.resolve("service.log"), StandardCharsets.ISO_8859_1);
  }

  private String get(String path) throws IOException, InterruptedException {
    HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + path)).build();
    return http.send(request, HttpResponse.BodyHandlers.ofString()).body();
  }

  private long age() throws IOException, InterruptedException {
    return Long.parseLong(get("/actuator/health").replaceFirst(".*\"ageSeconds\":(\\d+).*", "$1"));
  }

  private void await(String what, Callable<Boolean> done) throws Exception {
    Instant deadline = Instant.now().plus(PATIENCE);
    while (!done.call()) {
      assertTrue(Instant.now().isBefore(deadline), "still waiting for " + what + "\n" + log());
      Thread.sleep(500);
    }
  }
}
