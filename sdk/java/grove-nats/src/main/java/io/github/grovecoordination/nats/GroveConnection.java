package io.github.grovecoordination.nats;

import io.nats.client.Options;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * A connection to Grove's NATS servers. It reconnects until you close it, and leaves a member that hangs. Threads can share it.
 *
 * <pre>{@code
 * try (var grove = GroveConnection.to("tls://localhost:4222")
 *     .caFile(Path.of("ca.pem")).loginFile(Path.of("worker.login")).connect()) {
 *   grove.mirror("/shop", update -> System.out.println(update.nodes()));
 * }
 * }</pre>
 *
 * <p>{@code mirror} and {@code subscribe} block, and call your handler on the calling thread. They return when you close the
 * connection. To end only one of these calls, interrupt its thread.
 */
public final class GroveConnection implements AutoCloseable {
  private final Link link;
  private final Service service;

  private GroveConnection(Link link, String prefix) {
    this.link = link;
    this.service = new Service(link, prefix);
  }

  /**
   * Begins the settings of a connection.
   *
   * @param urls the URLs of all members, such as {@code tls://grove1:4222}; a string can have several, separated by commas
   */
  public static Builder to(String... urls) {
    return new Builder(urls);
  }

  /**
   * Keeps a copy of the nodes at and below root that the login may read. The handler gets a snapshot, then an update after
   * whole transactions, and a new snapshot whenever a change may be missing.
   *
   * @throws RefusedException if the login is wrong or revoked, or Grove refuses the request; discard the copy then
   * @throws IOException if a reply is not from Grove
   * @throws E if the handler throws it
   */
  public <E extends Exception> void mirror(String root, Handler<Update, E> handler) throws E, IOException, InterruptedException {
    Mirror mirror = new Mirror(service, Subscription.checkPath(root));
    for (Update update = mirror.next(); update != null; update = mirror.next()) {
      handler.handle(update);
    }
  }

  /**
   * Delivers each change of a subscription, in order and at least once. A change is acknowledged after the handler has
   * returned. If the handler throws, this call ends, and the change comes again at the next call.
   *
   * @param onGap runs at the first start and whenever changes may be missing: read your nodes again there
   * @throws RefusedException if the login is wrong or revoked, or another process has changed the paths
   * @throws IOException if a reply is not from Grove
   * @throws E if a handler throws it
   */
  public <E extends Exception> void subscribe(Subscription subscription, GapHandler<E> onGap, Handler<StreamChange, E> handler)
      throws E, IOException, InterruptedException {
    Objects.requireNonNull(handler, "handler");
    read(new Reader(service, subscription, 0), onGap, changes -> handler.handle(changes.get(0)));
  }

  /**
   * Works like {@link #subscribe}, but the handler gets lists of the changes that are ready. A list is acknowledged as a whole.
   *
   * @param batch the most changes in a list, from 1 to 1,000
   */
  public <E extends Exception> void subscribeInBatches(
      Subscription subscription, int batch, GapHandler<E> onGap, Handler<List<StreamChange>, E> handler)
      throws E, IOException, InterruptedException {
    if (batch < 1 || batch > Reader.MAX_BATCH) {
      throw new IllegalArgumentException("batch must be from 1 to " + Reader.MAX_BATCH + ", not " + batch);
    }
    read(new Reader(service, subscription, batch), onGap, Objects.requireNonNull(handler, "handler"));
  }

  private <E extends Exception> void read(Reader reader, GapHandler<E> onGap, Handler<List<StreamChange>, E> handler)
      throws E, IOException, InterruptedException {
    Objects.requireNonNull(onGap, "onGap");
    link.enter();
    try {
      reader.run(onGap, handler);
    } finally {
      link.leave();
    }
  }

  /**
   * Sends one of Grove's requests once, and returns the reply. It waits for up to 3 seconds for a connection, and as long for
   * the reply. The values of both maps are strings, numbers, booleans, lists and maps. Whole numbers of a reply are longs.
   *
   * @param name the last part of the subject, such as {@code get} or {@code set}
   * @throws RefusedException if Grove has refused the request, or the login is wrong or revoked
   * @throws IOException if no reply has arrived, or the member has lost its leader; a write may have been applied then
   */
  public Map<String, Object> request(String name, Map<String, ?> fields) throws IOException, InterruptedException {
    link.awaitSession(Service.TIMEOUT);
    return service.ask(service.subject(name), fields).values();
  }

  /** Waits until the connection has reached a member, and reports whether it has. */
  public boolean awaitConnected(Duration timeout) throws InterruptedException {
    return link.awaitSession(timeout);
  }

  /** Returns why the connection has no member at the moment. It is empty while the connection has a member. */
  public Optional<String> failure() {
    return link.failure();
  }

  /** Ends all mirrors and subscriptions. It waits for up to 3 seconds for the handlers of subscriptions. */
  @Override
  public void close() {
    link.close();
  }

  /** The settings of a connection. The connection reads its files again each time it connects, so you can replace them. */
  public static final class Builder {
    private final List<String> urls;
    private Path caFile;
    private Login.Source login = new Login.Fixed(Login.NONE);
    private String service = "grove-service";
    private Consumer<Options.Builder> options = builder -> {};

    private Builder(String... urls) {
      this.urls = Arrays.stream(String.join(",", urls).split(",")).map(String::strip).filter(url -> !url.isEmpty()).toList();
      if (this.urls.isEmpty()) {
        throw new IllegalArgumentException("name at least one URL, such as tls://localhost:4222");
      }
    }

    /** Requires TLS, and trusts only the certificates in a PEM file. Without it, {@code tls://} uses Java's trust store. */
    public Builder caFile(Path file) {
      caFile = Objects.requireNonNull(file, "file");
      return this;
    }

    /**
     * Logs in with a file that holds {@code USER:PASSWORD}. If Grove revokes a login that has worked, mirrors and
     * subscriptions wait for 30 seconds for another login in the file before they end.
     */
    public Builder loginFile(Path file) {
      login = new Login.PasswordFile(Objects.requireNonNull(file, "file"));
      return this;
    }

    /** Works like {@link #loginFile}, with a file that holds a token. */
    public Builder tokenFile(Path file) {
      login = new Login.TokenFile(Objects.requireNonNull(file, "file"));
      return this;
    }

    /** Logs in with a password that cannot be replaced later. */
    public Builder login(String user, String password) {
      login = new Login.Fixed(new Login(Objects.requireNonNull(user, "user"), Objects.requireNonNull(password, "password")));
      return this;
    }

    /** Sets the value of the server's key {@code nats.service}, if the operator has changed it. */
    public Builder service(String name) {
      service = Objects.requireNonNull(name, "name");
      return this;
    }

    /**
     * Changes the options of jnats before each attempt to connect, for example to present a client certificate. The options for
     * reconnects and the error listener have no effect.
     */
    public Builder options(Consumer<Options.Builder> change) {
      options = Objects.requireNonNull(change, "change");
      return this;
    }

    /**
     * Returns at once, and connects in the background. So a program can start while no member is up.
     *
     * @throws IOException if a file is unreadable or has the wrong content
     */
    public GroveConnection connect() throws IOException {
      Dialer dialer = new Dialer(caFile, options);
      Servers servers = new Servers(dialer.options(urls, login.read()).build());
      return new GroveConnection(Link.open(dialer, servers, login), service);
    }
  }
}
