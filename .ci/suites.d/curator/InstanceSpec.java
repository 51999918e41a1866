package org.apache.curator.test;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.util.Collections;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Replaces the class of curator-test that describes a server. That class lets the system choose each port and releases it, so
 * two servers sometimes get the same one. This class takes the ports of a range in turn: see .ci/ports.
 */
public class InstanceSpec {
    private static final int FIRST_PORT = 3000, PORTS = 1700;
    private static final AtomicInteger NEXT_PORT = new AtomicInteger(new Random().nextInt(PORTS));
    private static final AtomicInteger NEXT_ID = new AtomicInteger(1);

    private final File folder;
    private final int port, electionPort, quorumPort, id, tick, connections;
    private final boolean temporary;
    private final Map<String, Object> properties;
    private final String host;

    public static void reset() { NEXT_ID.set(1); }

    public static InstanceSpec newInstanceSpec() { return new InstanceSpec(null, -1, -1, -1, true, -1); }

    public static int getRandomPort() {
        for (int i = 0; i < PORTS; i++) {
            try (ServerSocket free = new ServerSocket(FIRST_PORT + NEXT_PORT.getAndIncrement() % PORTS)) {
                return free.getLocalPort();
            } catch (IOException e) {
                // another program uses it
            }
        }
        throw new IllegalStateException("no port is free");
    }

    public InstanceSpec(File folder, int port, int electionPort, int quorumPort, boolean temporary, int id) {
        this(folder, port, electionPort, quorumPort, temporary, id, -1, -1);
    }

    public InstanceSpec(File folder, int port, int electionPort, int quorumPort, boolean temporary, int id, int tick,
            int connections) {
        this(folder, port, electionPort, quorumPort, temporary, id, tick, connections, null);
    }

    public InstanceSpec(File folder, int port, int electionPort, int quorumPort, boolean temporary, int id, int tick,
            int connections, Map<String, Object> properties) {
        this(folder, port, electionPort, quorumPort, temporary, id, tick, connections, properties, null);
    }

    /** Chooses a value for each argument that is null or negative. */
    public InstanceSpec(File folder, int port, int electionPort, int quorumPort, boolean temporary, int id, int tick,
            int connections, Map<String, Object> properties, String host) {
        try {
            this.folder = folder != null ? folder : Files.createTempDirectory("server").toFile();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        this.port = port >= 0 ? port : getRandomPort();
        this.electionPort = electionPort >= 0 ? electionPort : getRandomPort();
        this.quorumPort = quorumPort >= 0 ? quorumPort : getRandomPort();
        this.temporary = temporary;
        this.id = id >= 0 ? id : NEXT_ID.getAndIncrement();
        this.tick = tick > 0 ? tick : -1;
        this.connections = Math.max(connections, -1);
        this.properties = properties != null ? Collections.unmodifiableMap(properties) : Map.of();
        this.host = host != null ? host : "127.0.0.1";
    }

    public int getServerId() { return id; }
    public File getDataDirectory() { return folder; }
    public int getPort() { return port; }
    public int getElectionPort() { return electionPort; }
    public int getQuorumPort() { return quorumPort; }
    public String getConnectString() { return host + ":" + port; }
    public int getTickTime() { return tick; }
    public int getMaxClientCnxns() { return connections; }
    public boolean deleteDataDirectoryOnClose() { return temporary; }
    public Map<String, Object> getCustomProperties() { return properties; }
    public String getHostname() { return host; }

    @Override
    public String toString() { return "server " + id + " at " + getConnectString(); }

    @Override
    public boolean equals(Object other) {
        return other instanceof InstanceSpec && ((InstanceSpec) other).getConnectString().equals(getConnectString());
    }

    @Override
    public int hashCode() { return Objects.hash(host, port); }
}
