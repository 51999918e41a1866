package io.github.grovecoordination.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.grovecoordination.nats.Data;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.MapConfigurationPropertySource;
import org.springframework.boot.logging.LogLevel;
import org.springframework.boot.logging.LoggingSystem;
import org.springframework.cloud.context.environment.EnvironmentChangeEvent;
import org.springframework.cloud.context.refresh.ContextRefresher;
import org.springframework.context.ConfigurableApplicationContext;

/** The service starts from a saved copy, because its server never answers. The tests then give it the changes. */
class RefresherTest {
  private static final String BASE = "/shop/config/application.yml";
  private static final String GOOD = "pool: {min: 1, max: 10}\n";

  @TempDir
  private Path state;
  private ServerSocket silent;
  private ConfigurableApplicationContext context;

  @AfterEach
  void stop() throws IOException {
    if (context != null) {
      context.close();
    }
    silent.close();
    Shop.Greeter.refused = Set.of("rude");
  }

  private static Copy copy(String... pathsAndData) {
    SortedMap<String, Data> nodes = new TreeMap<>(Map.of("/shop/common", Data.of(""), "/shop/config", Data.of("")));
    for (int i = 0; i < pathsAndData.length; i += 2) {
      nodes.put(pathsAndData[i], Data.of(pathsAndData[i + 1]));
    }
    return new Copy(nodes);
  }

  private Map<String, String> save(Copy saved) throws IOException {
    silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
    Map<String, String> properties = Map.of(
        "grove.servers", "nats://127.0.0.1:" + silent.getLocalPort(),
        "grove.state-dir", state.toString(),
        "grove.start-timeout", "0s",
        "spring.config.import", "grove:/shop/common,optional:grove:/shop/extra,grove:/shop/config/",
        "spring.profiles.active", "prod",
        "logging.level.root", "off",
        "spring.main.banner-mode", "off");
    Binder binder = new Binder(new MapConfigurationPropertySource(properties));
    new Startup(Settings.bind(binder), binder, List.of("application"), "/shop/common").store().write(saved);
    return properties;
  }

  private void run(Map<String, String> properties) {
    String[] args = properties.entrySet().stream().map(entry -> "--" + entry).toArray(String[]::new);
    context = new SpringApplicationBuilder(Shop.class).web(WebApplicationType.NONE).run(args);
  }

  private Set<String> apply(String... pathsAndData) {
    return context.getBean(Refresher.class).apply(copy(pathsAndData));
  }

  private String greeting() {
    return context.getBean(Shop.Greeter.class).text();
  }

  private List<String> values(String... keys) {
    return Stream.of(keys).map(key -> context.getEnvironment().getProperty(key, "none")).toList();
  }

  @Test
  void filesHaveSpringsPrecedenceAtTheStartAndLater() throws IOException {
    String[] files = {
      "/shop/common/application.yml", "{a: common, b: common, c: common, d: common, e: common, f: common}",
      BASE, GOOD + "b: base\nc: base\nd: base\n---\nspring.config.activate.on-profile: prod\nc: document\n"
          + "---\nspring.config.activate.on-profile: dev\na: dev\n",
      "/shop/config/application.properties", "d=properties\ne=properties",
      "/shop/common/application-prod.yml", "{e: common-prod, f: common-prod}",
      "/shop/config/application-prod.yml", "f: prod",
      "/shop/config/application-dev.yml", "a: dev",
    };
    List<String> expected = List.of("common", "base", "document", "properties", "common-prod", "prod");
    run(save(copy(files)));
    assertEquals(expected, values("a", "b", "c", "d", "e", "f"));
    assertEquals(Set.of(), apply(files));
    apply(BASE, GOOD + "f: base", "/shop/extra", "", "/shop/extra/application.yml", "{a: extra, f: extra}");
    assertEquals(List.of("extra", "none", "base"), values("a", "b", "f"));
    apply(Stream.concat(Stream.of(files), Stream.of("/shop/extra", "")).toArray(String[]::new));
    assertEquals(expected, values("a", "b", "c", "d", "e", "f"));
  }

  @Test
  void removedKeysReturnToTheirDefaults() throws IOException {
    run(save(copy(BASE, GOOD)));
    Shop.Limits limits = context.getBean(Shop.Limits.class);
    LoggingSystem logging = context.getBean(LoggingSystem.class);
    List<Set<String>> events = new ArrayList<>();
    context.addApplicationListener(event -> {
      if (event instanceof EnvironmentChangeEvent change) {
        events.add(change.getKeys());
      }
    });
    apply(BASE, GOOD + "greeting: hi\nlimits: {rate: 9, by-user: {ann: 1, ben: 2}}\nlogging.level.shop: debug");
    assertEquals("hi 1-10 9 {ann=1, ben=2}", greeting() + " " + limits.getRate() + " " + limits.getByUser());
    assertEquals(LogLevel.DEBUG, logging.getLoggerConfiguration("shop").getConfiguredLevel());
    apply(BASE, GOOD + "limits.by-user.ann: 1");
    assertEquals("hello 1-10 7 {ann=1}", greeting() + " " + limits.getRate() + " " + limits.getByUser());
    assertNull(logging.getLoggerConfiguration("shop").getConfiguredLevel());
    assertEquals(Set.of("greeting", "limits.rate", "limits.by-user.ben", "logging.level.shop"), events.get(1));
  }

  @Test
  void aBeanWithAConstructorFollowsItsKeys() throws IOException {
    run(save(copy(BASE, GOOD)));
    Shop.Queue queue = context.getBean(Shop.Queue.class);
    apply(BASE, GOOD + "queue.size: 5");
    assertEquals(5, queue.getSize());
    apply(BASE, GOOD);
    assertEquals(1, queue.getSize());
  }

  @Test
  void aBadChangeIsRejectedBeforeAnythingChanges() throws IOException {
    run(save(copy(BASE, GOOD)));
    List<Object> events = new ArrayList<>();
    context.addApplicationListener(events::add);
    Map.of(
        "pool: {min: 20, max: 10}", "pool.ordered: min must not exceed max",
        "pool: {min: 1, max: many}", "Failed to bind properties under 'pool.max' to int",
        "pool: [", "cannot read " + BASE,
        GOOD + "limits.rate: fast", "'limits.rate'",
        GOOD + "queue.size: 10", "queue.size: ",
        GOOD + "repeat: twice", "${repeat:1}",
        GOOD + "greeting: ${missing}", "Could not resolve placeholder 'missing'",
        GOOD + "logging.level.shop: loud", "loud is none of").forEach((file, message) -> {
          String cause = ConfigurationException.describe(assertThrows(RuntimeException.class, () -> apply(BASE, file), file));
          assertTrue(cause.contains(message), cause);
        });
    assertThrows(ConfigurationException.class, () -> context.getBean(Refresher.class).apply(Copy.EMPTY));
    assertEquals(List.of(), events);
    assertEquals("hello 1-10", greeting());
  }

  @Test
  void aChangeIsUndoneIfABeanThrows() throws IOException {
    run(save(copy(BASE, GOOD)));
    assertThrows(RuntimeException.class, () -> apply(BASE, "pool: {min: 2, max: 3}\nlimits.rate: 9\ngreeting: rude"));
    assertEquals(7, context.getBean(Shop.Limits.class).getRate());
    assertEquals(Set.of(), context.getBean(ContextRefresher.class).refresh());
    assertEquals("hello 1-10", greeting());
  }

  @Test
  void aChangeRepairsABeanThatFailsWithTheLastGoodConfiguration() throws IOException {
    run(save(copy(BASE, GOOD)));
    Shop.Greeter.refused = Set.of("hello", "rude");
    String cause = ConfigurationException.describe(assertThrows(RuntimeException.class, () -> apply(BASE, GOOD + "greeting: rude")));
    assertTrue(cause.contains("the greeting is rude"), cause);
    apply(BASE, GOOD + "greeting: hi");
    assertEquals("hi 1-10", greeting());
  }

  @Test
  void aChangeIsUndoneAfterAnErrorOfAListener() throws IOException {
    run(save(copy(BASE, GOOD)));
    context.addApplicationListener(event -> {
      if (event instanceof EnvironmentChangeEvent && context.getEnvironment().containsProperty("greeting")) {
        throw new AssertionError();
      }
    });
    assertThrows(AssertionError.class, () -> apply(BASE, GOOD + "greeting: hi"));
    assertEquals(List.of("none"), values("greeting"));
  }

  @Test
  void aLazyServiceRejectsAChangeToo() throws IOException {
    Map<String, String> properties = new TreeMap<>(save(copy(BASE, GOOD)));
    properties.put("spring.main.lazy-initialization", "true");
    run(properties);
    assertThrows(RuntimeException.class, () -> apply(BASE, GOOD + "greeting: rude"));
    assertEquals("hello 1-10", greeting());
  }

  @Test
  void anImportInGroveCannotFailAStart() throws IOException {
    run(save(copy(BASE, GOOD + "spring.config.import: grove:/shop/typo")));
    assertEquals("hello 1-10", greeting());
  }

  @Test
  void readersNeverSeePartsOfTwoChanges() throws IOException {
    String profile = "/shop/config/application-prod.yml";
    run(save(copy(BASE, "pool.min: 1", profile, "pool.max: 10")));
    AtomicBoolean done = new AtomicBoolean();
    CompletableFuture<Set<String>> seen = CompletableFuture.supplyAsync(() -> {
      Set<String> states = new HashSet<>();
      while (!done.get()) {
        states.add(greeting());
        states.add(context.getBean(Shop.Pool.class).toString());
        states.add(context.getEnvironment().getProperty("pool.max"));
      }
      return states;
    });
    try {
      for (int i = 0; i < 24; i++) {
        apply(BASE, "pool.max: 100", profile, "pool.min: 20");
        apply(BASE, "pool.min: 1", profile, "pool.max: 10");
      }
    } finally {
      done.set(true);
    }
    assertEquals(Set.of("hello 1-10", "hello 20-100", "Pool[min=1, max=10]", "Pool[min=20, max=100]", "10", "100"), seen.join());
  }

  @Test
  void aDamagedCopyIsNotUsed() throws IOException {
    Map<String, String> properties = save(copy(BASE, GOOD));
    Path file = state.toFile().listFiles()[0].toPath();
    assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));
    String zip = Files.readString(file, StandardCharsets.ISO_8859_1);
    Files.writeString(file, zip.replace("application.yml", "applicatiom.yml"), StandardCharsets.ISO_8859_1);
    String message = assertThrows(ConfigurationException.class, () -> run(properties)).getMessage();
    assertTrue(message.endsWith("there is no saved copy of [/shop/common]"), message);
  }
}
