package io.github.grovecoordination.nats;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/** Keeps a session with a member. Its thread connects, pings the member, and tries the next member after any failure. */
final class Link {
  static final System.Logger LOG = System.getLogger(GroveConnection.class.getName());

  private static final Duration PING_TIME = Duration.ofSeconds(2);
  private static final Duration LONGEST_PAUSE = Duration.ofMillis(250);
  private static final Duration REFUSAL_PAUSE = Duration.ofSeconds(5); // Grove slows down a client that repeats a wrong login
  private static final Duration ROTATION_TIME = Duration.ofSeconds(30); // in which a file can get a login for a revoked login

  private final Dialer dialer;
  private final Servers servers;
  private final Login.Source logins;
  private final Thread thread = Threads.create(this::run);
  private final Backoff backoff = new Backoff(LONGEST_PAUSE);
  private final Set<String> logged = new HashSet<>(); // since the last session

  // The monitor guards these fields, and signals their changes.
  private final List<Thread> subscribers = new ArrayList<>();
  private Session session; // the latest, which may have ended
  private String failure = "the first attempt to connect has not ended";
  private Refusal refusal;
  private boolean closed;

  /** A login that a member has refused, and the time of System.nanoTime from which that ends mirrors and subscriptions. */
  private record Refusal(Login login, String text, long deadline) {}

  private Link(Dialer dialer, Servers servers, Login.Source logins) {
    this.dialer = dialer;
    this.servers = servers;
    this.logins = logins;
  }

  static Link open(Dialer dialer, Servers servers, Login.Source logins) {
    Link link = new Link(dialer, servers, logins);
    link.thread.start();
    return link;
  }

  private void run() {
    try {
      while (!isClosed()) {
        visit(servers.next());
        pause(backoff.next());
      }
    } catch (InterruptedException e) {
      close();
    }
  }

  private void visit(URI member) throws InterruptedException {
    Login login = Login.NONE;
    try {
      login = readLogin();
      Session opened = dialer.dial(member, login);
      try {
        hold(opened, member);
      } finally {
        opened.end();
        Threads.POOL.execute(opened::close); // jnats may wait for its threads
      }
      servers.leave(member, opened.advertised());
    } catch (RefusedException e) {
      refuse(login, e.getMessage());
      awaitOtherLogin(login);
    } catch (IOException e) {
      fail(e.getMessage());
    } catch (RuntimeException | Error e) { // of jnats or of the program's options; the link must outlive it
      fail("cannot connect to " + Servers.address(member) + ": " + e);
    }
  }

  /** Returns the current login, and forgets the refusal of an earlier login. */
  private Login readLogin() throws IOException {
    Login login = logins.read();
    synchronized (this) {
      if (refusal != null && !refusal.login.equals(login)) {
        refusal = null;
      }
    }
    return login;
  }

  /** Offers a session until it ends, its member hangs, or the link is closed. */
  private void hold(Session opened, URI member) throws InterruptedException {
    String lost = "the connection to " + Servers.address(member) + " is interrupted";
    synchronized (this) {
      if (closed) {
        return;
      }
      session = opened;
      failure = lost;
      refusal = null;
      notifyAll();
    }
    LOG.log(logged.isEmpty() ? Level.DEBUG : Level.INFO, "connected to " + Servers.address(member));
    logged.clear();
    while (!opened.awaitEnd(PING_TIME) && opened.ping()) {
      backoff.reset();
    }
    if (!isClosed()) {
      fail(lost);
      return;
    }
    await(Service.TIMEOUT, subscribers::isEmpty);
    opened.ping(); // sends their last acknowledgements
  }

  private void fail(String text) {
    synchronized (this) {
      failure = text;
    }
    if (!isClosed() && logged.add(text)) {
      LOG.log(Level.WARNING, text);
    }
  }

  private void refuse(Login login, String text) {
    fail(text);
    synchronized (this) {
      if (refusal == null || !refusal.login.equals(login)) {
        boolean rotates = session != null && logins.isReplaceable();
        refusal = new Refusal(login, text, System.nanoTime() + (rotates ? ROTATION_TIME.toNanos() : 0));
        notifyAll();
      }
    }
  }

  private void awaitOtherLogin(Login refused) throws InterruptedException {
    for (long step = 0; step < REFUSAL_PAUSE.dividedBy(LONGEST_PAUSE); step++) {
      try {
        if (!readLogin().equals(refused)) {
          return;
        }
      } catch (IOException e) {
        fail(e.getMessage());
      }
      pause(LONGEST_PAUSE);
    }
  }

  /** Returns the current session, or throws the reason why there is none. */
  synchronized Session session() throws IOException {
    if (closed) {
      throw new IOException("the connection is closed");
    } else if (isConnected()) {
      return session;
    } else if (isRefused()) {
      throw new RefusedException(RefusedException.AUTH_FAILED, refusal.text);
    }
    throw new IOException(failure);
  }

  /** Sends a request without a reply, even while the link is closing. */
  void tell(String subject, byte[] body) {
    Session latest;
    synchronized (this) {
      latest = session;
    }
    if (latest != null) {
      latest.tell(subject, body);
    }
  }

  boolean canReplaceLogin() {
    return logins.isReplaceable();
  }

  synchronized Optional<String> failure() {
    return isConnected() ? Optional.empty() : Optional.of(closed ? "the connection is closed" : failure);
  }

  /** Waits until there is a session or a final error, and reports whether there is a session. */
  synchronized boolean awaitSession(Duration timeout) throws InterruptedException {
    await(timeout, () -> closed || isConnected() || isRefused());
    return isConnected();
  }

  /** Waits after a failed request. A new session ends the wait. */
  synchronized void awaitRetry(Duration timeout) throws InterruptedException {
    Session failed = session;
    await(timeout, () -> closed || session != failed);
  }

  /** Sleeps, unless the link is closed. */
  void pause(Duration time) throws InterruptedException {
    await(time, () -> closed);
  }

  private synchronized void await(Duration timeout, BooleanSupplier done) throws InterruptedException {
    long began = System.nanoTime();
    long nanos = TimeUnit.NANOSECONDS.convert(timeout);
    for (long left = nanos; left > 0 && !done.getAsBoolean(); left = nanos - (System.nanoTime() - began)) {
      TimeUnit.NANOSECONDS.timedWait(this, left);
    }
  }

  private boolean isConnected() {
    return session != null && !session.hasEnded();
  }

  private boolean isRefused() {
    return refusal != null && System.nanoTime() - refusal.deadline >= 0;
  }

  synchronized boolean isClosed() {
    return closed;
  }

  /** Notes that this thread runs a subscription, for whose last acknowledgement the end of the link waits. */
  synchronized void enter() {
    subscribers.add(Thread.currentThread());
  }

  void leave() {
    synchronized (this) {
      subscribers.remove(Thread.currentThread());
      notifyAll();
      if (!closed) {
        return;
      }
    }
    close(); // the program may end next
  }

  /** Ends the session, and waits until its last messages are sent. A subscription's handler cannot wait for itself. */
  void close() {
    synchronized (this) {
      closed = true;
      notifyAll();
      if (session == null) {
        return;
      }
      session.end();
      if (subscribers.contains(Thread.currentThread()) || thread == Thread.currentThread()) {
        return;
      }
    }
    Threads.despiteInterrupt(() -> thread.join(Service.TIMEOUT.multipliedBy(2).toMillis()));
  }
}
