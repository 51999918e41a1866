package io.github.grovecoordination.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** One process of {@code grove serve}, with its temporary directory. */
final class Server implements AutoCloseable {
  private static final int PATIENCE_SECONDS = 60;
  private static final List<String> PORTS =
      List.of("listen.zookeeper", "listen.http", "listen.admin", "listen.peer", "nats.listen", "etcd.listen");
  /** Matches a member of the server's line of JSON, which has only strings. */
  private static final Pattern MEMBER = Pattern.compile("\"(\\w+)\":\"((?:[^\"\\\\]|\\\\.)*+)\"");

  private final Path directory;
  private final Process supervisor;
  private Map<String, String> addresses = Map.of();

  /** Starts the process. The caller then calls {@link #awaitServing}, and in any case {@link #close}. */
  Server(List<String> flags) throws IOException {
    List<String> command = new ArrayList<>(List.of("/bin/sh", "-c", script(), "sh", "grove", "serve", "--json"));
    PORTS.forEach(port -> command.add("--" + port + "=127.0.0.1:0"));
    command.add("--nats.requests"); // a Spring service writes its report with them
    command.addAll(flags);
    directory = Files.createTempDirectory("grove-junit-");
    try {
      supervisor = isolated(command).directory(directory.toFile()).redirectError(ProcessBuilder.Redirect.DISCARD).start();
    } catch (IOException e) {
      Files.delete(directory);
      throw e;
    }
  }

  private static String script() throws IOException {
    try (InputStream in = Server.class.getResourceAsStream("supervise.sh")) {
      return new String(in.readAllBytes(), UTF_8);
    }
  }

  /** Hides the developer's variables and saved logins from a command, because they belong to other clusters. */
  private ProcessBuilder isolated(List<String> command) {
    ProcessBuilder builder = new ProcessBuilder(command);
    builder.environment().keySet().removeIf(name -> name.startsWith("GROVE_") || name.equals("DEFAULT_GROVE_CONFIG"));
    builder.environment().put("HOME", directory.toString());
    builder.environment().put("XDG_CONFIG_HOME", directory.toString());
    return builder;
  }

  /** Waits until all ports serve. */
  void awaitServing() throws IOException, InterruptedException {
    FutureTask<String> firstLine = new FutureTask<>(supervisor.inputReader(UTF_8)::readLine);
    new Thread(firstLine, "grove-junit").start(); // it ends with the server
    String line;
    try {
      line = firstLine.get(PATIENCE_SECONDS, TimeUnit.SECONDS);
    } catch (ExecutionException e) {
      throw new IOException(e.getCause());
    } catch (TimeoutException e) {
      throw new GroveException("the server does not serve after " + PATIENCE_SECONDS + " s: " + lastLogLine(), e);
    }
    if (line == null) {
      throw new GroveException("the server does not start: " + lastLogLine());
    }
    addresses = MEMBER.matcher(line).results().collect(Collectors.toMap(m -> m.group(1), m -> m.group(2)));
    if (addresses.containsKey("problem")) {
      throw new GroveException(addresses.get("problem"));
    }
  }

  private String lastLogLine() throws IOException {
    return lastError(directory.resolve("server.log"));
  }

  /** Returns grove's error in a file, or else the last line. */
  private static String lastError(Path file) throws IOException {
    List<String> lines = new String(Files.readAllBytes(file), UTF_8).strip().lines().toList();
    for (int i = lines.size() - 1; i >= 0; i--) {
      if (lines.get(i).startsWith("grove: ")) {
        return String.join(" ", lines.subList(i, lines.size())).substring("grove: ".length());
      }
    }
    return lines.isEmpty() ? "it has printed no error" : lines.get(lines.size() - 1);
  }

  Map<String, String> addresses() {
    return addresses;
  }

  Path directory() {
    return directory;
  }

  /** Runs a command of grove against this server, in the directory of the JVM, and returns its standard output. */
  String run(List<String> arguments) throws IOException, InterruptedException {
    List<String> command = new ArrayList<>(List.of("grove"));
    command.addAll(arguments);
    Path output = Files.createTempFile(directory, "output", "");
    Path errors = Files.createTempFile(directory, "errors", "");
    ProcessBuilder builder = isolated(command).redirectOutput(output.toFile()).redirectError(errors.toFile());
    builder.environment().put("GROVE_SERVER", addresses.get("zookeeper"));
    builder.environment().put("GROVE_TIMEOUT", PATIENCE_SECONDS + "s");
    Process process = builder.start();
    try {
      process.getOutputStream().close();
      if (process.waitFor() != 0) {
        throw new GroveException(String.join(" ", command) + ": " + lastError(errors));
      }
    } finally {
      process.destroy();
    }
    return new String(Files.readAllBytes(output), UTF_8);
  }

  /** Stops the server, and returns when its directory is deleted. */
  @Override
  public void close() throws IOException {
    supervisor.getOutputStream().close();
    supervisor.onExit().join();
  }
}
