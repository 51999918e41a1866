package org.apache.curator.test;

import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.zookeeper.server.quorum.QuorumPeerConfig;

/** Stands in for the class of curator-test: a server in a process of its own, which the program SUITE_SERVER starts. */
class ZooKeeperServerEmbeddedAdapter implements ZooKeeperMainFace {
    private static final long PATIENCE = TimeUnit.SECONDS.toNanos(60);
    private static final Set<ZooKeeperServerEmbeddedAdapter> IN_CLUSTERS = ConcurrentHashMap.newKeySet();

    private volatile Process process;
    private volatile int port;
    private volatile Set<String> members;

    @Override
    public void start(QuorumPeerConfigBuilder builder) {
        try {
            Properties settings = builder.buildProperties();
            File folder = new File(settings.getProperty("dataDir"));
            port = Integer.parseInt(settings.getProperty("clientPort"));
            if (port == 0) {
                try (ServerSocket free = new ServerSocket(0)) {
                    port = free.getLocalPort();
                }
                settings.setProperty("clientPort", String.valueOf(port));
            }
            StringBuilder text = new StringBuilder();
            for (String key : settings.stringPropertyNames()) {
                text.append(key).append('=').append(settings.getProperty(key)).append('\n');
            }
            text.append("admin.enableServer=false\nreconfigEnabled=").append(QuorumPeerConfig.isReconfigEnabled()).append('\n');
            File config = new File(folder, "zoo.cfg");
            Files.write(config.toPath(), text.toString().getBytes(StandardCharsets.UTF_8));
            File myid = new File(folder, "myid");
            if (!myid.exists()) {
                Files.write(myid.toPath(), String.valueOf(builder.getInstanceSpec().getServerId()).getBytes(StandardCharsets.UTF_8));
            }
            process = new ProcessBuilder(command(config.getPath()))
                .redirectErrorStream(true).redirectOutput(new File(folder, "log")).start();
            Runtime.getRuntime().addShutdownHook(new Thread(this::kill));
            if (text.indexOf("server.2=") < 0) {
                await();
            } else {
                awaitCluster(settings);
            }
        } catch (Exception e) {
            throw new FailedServerStartException(e);
        }
    }

    /** The server gets the properties of ZooKeeper that a test has set for the one that it means to start in its own process. */
    private static List<String> command(String config) {
        List<String> command = new ArrayList<>();
        command.add(System.getenv("SUITE_SERVER"));
        for (String key : System.getProperties().stringPropertyNames()) {
            if (key.startsWith("zookeeper.")) {
                command.add("-D" + key + "=" + System.getProperty(key));
            }
        }
        command.add(config);
        return command;
    }

    private void await() throws Exception {
        for (long end = System.nanoTime() + PATIENCE; System.nanoTime() < end; Thread.sleep(20)) {
            if (!process.isAlive()) {
                throw new IOException("the server has ended with status " + process.exitValue());
            }
            try (Socket socket = new Socket("127.0.0.1", port); OutputStream out = socket.getOutputStream()) {
                out.write("srvr".getBytes(StandardCharsets.US_ASCII));
                if (new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8).contains("Mode: standalone")) {
                    return;
                }
            } catch (IOException e) {
                // it does not listen yet
            }
        }
        throw new IOException("the server does not serve");
    }

    /**
     * Waits, if this is the last server of its cluster to start, until every server knows the client addresses of all. A member of
     * Grove adds its address to /zookeeper/config when it has found the leader, and the tests read that node at once.
     */
    private void awaitCluster(Properties settings) throws Exception {
        members = settings.stringPropertyNames().stream().filter(key -> key.startsWith("server."))
            .map(settings::getProperty).collect(Collectors.toSet());
        IN_CLUSTERS.add(this);
        List<ZooKeeperServerEmbeddedAdapter> running = IN_CLUSTERS.stream()
            .filter(other -> other.members.equals(members) && other.process.isAlive()).collect(Collectors.toList());
        if (running.size() < members.size()) {
            return;
        }
        long end = System.nanoTime() + PATIENCE;
        for (ZooKeeperServerEmbeddedAdapter server : running) {
            while (server.knownClientAddresses() < members.size()) {
                if (System.nanoTime() > end) {
                    throw new IOException("/zookeeper/config does not have the client addresses of all members");
                }
                Thread.sleep(20);
            }
        }
    }

    private long knownClientAddresses() throws IOException {
        Process get = new ProcessBuilder("grove", "--server", "127.0.0.1:" + port, "get", "/zookeeper/config")
            .redirectError(ProcessBuilder.Redirect.DISCARD).start();
        String config = new String(get.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        return config.lines().filter(line -> line.startsWith("server.") && line.contains(";")).count();
    }

    @Override
    public void kill() {
        end(true);
    }

    @Override
    public void close() {
        end(false);
    }

    private void end(boolean now) {
        Process ending = process;
        if (ending == null) {
            return;
        }
        try {
            if (now) {
                ending.destroyForcibly();
            } else {
                ending.destroy();
            }
            if (!ending.waitFor(20, TimeUnit.SECONDS)) {
                ending.destroyForcibly().waitFor();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public int getClientPort() {
        return port;
    }
}
