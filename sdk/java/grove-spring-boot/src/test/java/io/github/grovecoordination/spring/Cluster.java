package io.github.grovecoordination.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Three members from {@code grove init} on free ports, and the commands of their administrator. */
final class Cluster implements AutoCloseable {
  private static final String PROFILE = "grove-cluster/users/admin/profile.yaml";
  private static final int SIZE = 3;
  private static final int PORTS_OF_A_MEMBER = 5;
  private static final AtomicInteger NEXT_PORT = new AtomicInteger(new Random().nextInt(20_000, 30_000));

  private final Path directory;
  private final Process[] members = new Process[SIZE];

  record Result(int status, String output) {}

  Cluster(Path directory) throws IOException, InterruptedException {
    this.directory = directory;
    String addresses = Stream.generate(() -> "localhost:" + freePorts(PORTS_OF_A_MEMBER)).limit(SIZE).collect(Collectors.joining(","));
    Result result = execute(new ProcessBuilder("grove", "init", "--members", addresses));
    assertEquals(0, result.status(), result.output());
  }

  /** Returns the first of some free ports. Outgoing connections get higher ports, so a restarted process finds its ports free. */
  static int freePorts(int count) {
    int free = 0;
    while (free < count) {
      try {
        new ServerSocket(NEXT_PORT.getAndIncrement(), 1, InetAddress.getLoopbackAddress()).close();
        free++;
      } catch (IOException e) {
        assertTrue(NEXT_PORT.get() < 32_000, e.toString());
        free = 0;
      }
    }
    return NEXT_PORT.get() - count;
  }

  String natsUrls() throws IOException {
    return Files.readString(directory.resolve(PROFILE)).replaceFirst("(?s).*nats-url: \"(.*?)\".*", "$1");
  }

  /** Starts the members that do not run. */
  void start() throws IOException {
    for (int i = 0; i < SIZE; i++) {
      if (members[i] == null || !members[i].isAlive()) {
        String config = "grove-cluster/members/n" + (i + 1) + "/koanf.yaml";
        members[i] = new ProcessBuilder("grove", "serve", "--config", config, "--data.min_free=80MiB")
            .directory(directory.toFile())
            .redirectErrorStream(true)
            .redirectOutput(ProcessBuilder.Redirect.appendTo(directory.resolve("n" + (i + 1) + ".log").toFile()))
            .start();
      }
    }
  }

  void killLeader() throws IOException, InterruptedException {
    String status = must("member list");
    Matcher leader = Pattern.compile("n(\\d) .*leads").matcher(status);
    assertTrue(leader.find(), status);
    kill(members[Integer.parseInt(leader.group(1)) - 1]);
  }

  void killAll() {
    Stream.of(members).filter(Objects::nonNull).forEach(Cluster::kill);
  }

  static void kill(Process process) {
    List<ProcessHandle> children = process.descendants().toList();
    process.destroyForcibly().onExit().join();
    children.forEach(ProcessHandle::destroyForcibly);
  }

  /** Runs a command whose words are separated by spaces. */
  Result run(String words) throws IOException, InterruptedException {
    ProcessBuilder command = new ProcessBuilder("grove", "--profile", PROFILE, "--timeout=2m");
    command.command().addAll(List.of(words.split(" ")));
    return execute(command);
  }

  String must(String words) throws IOException, InterruptedException {
    Result result = run(words);
    assertEquals(0, result.status(), words + ": " + result.output());
    return result.output();
  }

  /** The output has the errors only after a failure. */
  private Result execute(ProcessBuilder command) throws IOException, InterruptedException {
    Path errors = directory.resolve("errors");
    Process process = command.directory(directory.toFile()).redirectError(errors.toFile()).start();
    String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
    int status = process.waitFor();
    return new Result(status, status == 0 ? output : output + Files.readString(errors));
  }

  @Override
  public void close() {
    killAll();
  }
}
