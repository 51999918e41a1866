package io.github.grovecoordination.junit;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.TestInstanceFactoryContext;
import org.junit.jupiter.api.extension.TestInstancePreConstructCallback;

/**
 * Runs the program {@code grove} from the PATH as an empty server without logins, on free ports of the loopback address.
 *
 * <pre>{@code
 * @RegisterExtension
 * static GroveExtension grove = new GroveExtension().withRules("rules").withFiles("config", "/shop/config");
 * }</pre>
 *
 * <p>A static field gives the class one server, and another field gives each test its own. Paths of files are relative
 * to the working directory, which Maven and Gradle set to that of the project.
 *
 * <p>While the server runs, the system properties {@code grove.test.zookeeper}, {@code grove.test.nats},
 * {@code grove.test.http} and {@code grove.test.etcd} have its addresses. Further properties, such as
 * {@code grove.servers}, make {@code spring.config.import=grove:PATH} use this server. So classes that use these
 * properties cannot run in parallel in one JVM.
 */
public final class GroveExtension implements BeforeAllCallback, BeforeEachCallback, TestInstancePreConstructCallback {
  private static final ExtensionContext.Namespace NAMESPACE = ExtensionContext.Namespace.create(GroveExtension.class);

  private final List<String> flags = new ArrayList<>();
  private final List<List<String>> ruleCommands = new ArrayList<>();
  private final List<List<String>> fileCommands = new ArrayList<>();
  private volatile Server server;

  /** Creates an extension whose server has no rules and no nodes. */
  public GroveExtension() {}

  /** Installs the rules of a directory, as {@code grove validator apply -f} does. They also check the files. */
  public GroveExtension withRules(String directory, String... flags) {
    List<String> command = new ArrayList<>(List.of("validator", "apply", "-f", directory));
    command.addAll(List.of(flags));
    ruleCommands.add(command);
    return this;
  }

  /** Stores the files of a directory below a path, as {@code grove import} does. */
  public GroveExtension withFiles(String directory, String path, String... flags) {
    List<String> command = new ArrayList<>(List.of("import", directory, path));
    command.addAll(List.of(flags));
    fileCommands.add(command);
    return this;
  }

  /** Changes a setting of the server, such as {@code nats.body}. The server runs in a temporary directory. */
  public GroveExtension withSetting(String key, String value) {
    flags.add("--" + key + "=" + value);
    return this;
  }

  /** Returns the connect string for ZooKeeper's clients, as {@code HOST:PORT}. */
  public String zookeeper() {
    return address("zookeeper");
  }

  /** Returns the URL for NATS clients. */
  public String nats() {
    return address("nats");
  }

  /** Returns the URL of the HTTP API, without {@code /v1}. */
  public String http() {
    return address("http");
  }

  /** Returns the URL for etcd's clients. */
  public String etcd() {
    return address("etcd");
  }

  /**
   * Runs a command against the server, as in {@code run("get", "/greeting")}, and returns its standard output.
   *
   * @throws GroveException with the command's error, if it fails
   */
  public String run(String... arguments) throws IOException, InterruptedException {
    return running().run(List.of(arguments));
  }

  private String address(String port) {
    String address = running().addresses().get(port);
    if (address == null) {
      throw new GroveException("a setting has turned off the port " + port);
    }
    return address;
  }

  private Server running() {
    Server current = server;
    if (current == null) {
      throw new GroveException("the server runs only during the tests, and only for a field with @RegisterExtension");
    }
    return current;
  }

  @Override
  public void beforeAll(ExtensionContext context) throws IOException, InterruptedException {
    startOnce(context);
  }

  @Override
  public void beforeEach(ExtensionContext context) throws IOException, InterruptedException {
    startOnce(context);
  }

  /** With {@code Lifecycle.PER_CLASS}, JUnit creates the instance before it calls {@link #beforeAll}. */
  @Override
  public void preConstructTestInstance(TestInstanceFactoryContext factory, ExtensionContext context)
      throws IOException, InterruptedException {
    startOnce(context);
  }

  /** Starts the server unless it runs. JUnit stops it at the end of the context, after all other extensions. */
  private synchronized void startOnce(ExtensionContext context) throws IOException, InterruptedException {
    if (server != null) {
      return;
    }
    Running running = new Running(new Server(flags));
    context.getStore(NAMESPACE).put(running, running);
    running.prepare();
  }

  /** Holds a server, and the system properties from before its start. JUnit before 5.13 ignores AutoCloseable. */
  @SuppressWarnings("deprecation")
  private final class Running implements ExtensionContext.Store.CloseableResource, AutoCloseable {
    private final Server started;
    private final Map<String, String> replaced = new HashMap<>();

    Running(Server started) {
      this.started = started;
    }

    void prepare() throws IOException, InterruptedException {
      started.awaitServing();
      for (List<String> command : ruleCommands) {
        started.run(command);
      }
      for (List<String> command : fileCommands) {
        started.run(command);
      }
      started.addresses().forEach((port, address) -> setProperty("grove.test." + port, address));
      setProperty("grove.servers", started.addresses().getOrDefault("nats", ""));
      setProperty("grove.state-dir", started.directory().resolve("spring").toString());
      for (String key : List.of("ca-file", "login-file", "token-file", "report")) { // the server has no TLS and no accounts
        setProperty("grove." + key, "");
      }
      server = started;
    }

    private void setProperty(String key, String value) {
      replaced.put(key, System.setProperty(key, value));
    }

    @Override
    public void close() throws IOException {
      server = null;
      replaced.forEach((key, value) -> {
        if (value == null) {
          System.clearProperty(key);
        } else {
          System.setProperty(key, value);
        }
      });
      started.close();
    }
  }
}
