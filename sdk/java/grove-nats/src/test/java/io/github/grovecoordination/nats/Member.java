package io.github.grovecoordination.nats;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/** A secured cluster of one member, from the program grove on the PATH. */
final class Member {
  private static final int PORTS = 5; // in a row; the last is that of NATS

  private final Path folder;
  private final int firstPort = freePorts();
  private Process server;

  Member(Path folder) throws IOException, InterruptedException {
    this.folder = folder;
    run(List.of("grove", "init", "--dir", folder.toString(), "--members", "127.0.0.1:" + firstPort));
  }

  int natsPort() {
    return firstPort + PORTS - 1;
  }

  Path adminFile(String name) {
    return folder.resolve("users/admin").resolve(name);
  }

  void start() throws IOException, InterruptedException {
    server = new ProcessBuilder("grove", "serve", "--config", folder.resolve("members/n1/koanf.yaml").toString(), "--nats.requests")
        .redirectErrorStream(true)
        .redirectOutput(ProcessBuilder.Redirect.appendTo(folder.resolve("server.log").toFile()))
        .start();
    while (true) {
      try {
        admin("ready");
        return;
      } catch (IOException e) {
        if (!server.isAlive()) {
          throw e;
        }
        Thread.sleep(100);
      }
    }
  }

  void stop() throws InterruptedException {
    if (server != null) {
      server.destroy();
      server.waitFor();
    }
  }

  /** Runs a command as the administrator, and returns its output. */
  String admin(String line) throws IOException, InterruptedException {
    List<String> command = new ArrayList<>(List.of("grove", "--profile", adminFile("profile.yaml").toString()));
    command.addAll(List.of(line.split(" ")));
    return run(command);
  }

  private static String run(List<String> command) throws IOException, InterruptedException {
    ProcessBuilder builder = new ProcessBuilder(command);
    builder.environment().put("GROVE_TIMEOUT", "2m");
    Process process = builder.start();
    String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    if (process.waitFor() != 0) {
      throw new IOException(command + ": " + new String(process.getErrorStream().readAllBytes(), StandardCharsets.UTF_8));
    }
    return output.strip();
  }

  /** Returns the first of some free ports, below those that the system gives to clients. */
  private static int freePorts() {
    while (true) {
      int first = ThreadLocalRandom.current().nextInt(10_000, 20_000);
      try {
        for (int port = first; port < first + PORTS; port++) {
          new ServerSocket(port, 1, InetAddress.getLoopbackAddress()).close();
        }
        return first;
      } catch (IOException e) {
        System.err.println("trying other ports: " + e);
      }
    }
  }
}
