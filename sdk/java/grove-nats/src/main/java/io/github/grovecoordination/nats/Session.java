package io.github.grovecoordination.nats;

import io.nats.client.Connection;
import io.nats.client.Dispatcher;
import io.nats.client.Message;
import java.io.IOException;
import java.time.Duration;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The time in which a connection stays at one member. Its requests fail as soon as it ends, because they are lost then. */
final class Session {
  private final Connection nats;
  private final Dispatcher dispatcher;
  private final Deque<Inbox> idle = new ConcurrentLinkedDeque<>();
  private final Set<CompletableFuture<Message>> waiting = ConcurrentHashMap.newKeySet();
  private final CountDownLatch ended = new CountDownLatch(1);

  Session(Connection nats) {
    this.nats = nats;
    dispatcher = nats.createDispatcher();
    nats.addConnectionListener((connection, event) -> endIfDisconnected());
    endIfDisconnected();
  }

  private void endIfDisconnected() {
    if (nats.getStatus() != Connection.Status.CONNECTED) {
      end();
    }
  }

  /** Fails all requests. The session can still publish until it is closed. */
  void end() {
    ended.countDown();
    waiting.forEach(reply -> reply.completeExceptionally(interruption()));
  }

  boolean hasEnded() {
    return ended.getCount() == 0;
  }

  boolean awaitEnd(Duration timeout) throws InterruptedException {
    return ended.await(timeout.toNanos(), TimeUnit.NANOSECONDS);
  }

  /** Reports whether the member has answered a ping, and so has read all earlier messages. */
  boolean ping() throws InterruptedException {
    try {
      if (nats.getStatus() != Connection.Status.CONNECTED) {
        return false;
      }
      nats.flush(Service.TIMEOUT);
      return true;
    } catch (TimeoutException | IllegalStateException e) {
      return false;
    }
  }

  List<String> advertised() {
    return nats.getServerInfo().getConnectURLs();
  }

  void close() {
    end();
    Threads.despiteInterrupt(nats::close);
  }

  byte[] request(String subject, byte[] body, Duration timeout) throws IOException, InterruptedException {
    CompletableFuture<Message> reply = new CompletableFuture<>();
    waiting.add(reply);
    try {
      if (hasEnded()) {
        throw interruption();
      }
      Inbox inbox = idle.poll();
      Message message = (inbox == null ? new Inbox() : inbox).request(subject, body, reply, timeout);
      if (message.isStatusMessage()) {
        throw new IOException("nobody answers requests to " + subject);
      }
      return message.getData();
    } catch (TimeoutException e) {
      String last = nats.getLastError() == null ? "" : "; the connection's last error is: " + nats.getLastError();
      throw new IOException("a request to " + subject + " has timed out" + last, e);
    } catch (ExecutionException | IllegalStateException e) { // jnats throws the latter when it is closed or full
      throw interruption();
    } finally {
      waiting.remove(reply);
    }
  }

  /** Sends a request whose reply and failure do not matter. */
  void tell(String subject, byte[] body) {
    attempt(() -> nats.publish(subject, nats.createInbox(), body));
  }

  private void attempt(Runnable call) {
    try {
      Threads.despiteInterrupt(call::run);
    } catch (IllegalStateException e) { // jnats is closed or full
      end();
    }
  }

  private static IOException interruption() {
    return new IOException("the connection to NATS is interrupted");
  }

  /**
   * Sends one request at a time, and stops listening when it gives up a request. NATS then tells Grove that nobody has heard
   * the reply, and the next process gets those changes at once. The connection's own inbox would hear and drop them.
   */
  private final class Inbox {
    private final String prefix = nats.createInbox() + ".";
    private final io.nats.client.Subscription listening = dispatcher.subscribe(prefix + "*", this::receive);
    private long requests;
    private CompletableFuture<Message> expected;

    Message request(String subject, byte[] body, CompletableFuture<Message> reply, Duration timeout)
        throws ExecutionException, InterruptedException, TimeoutException {
      boolean answered = false;
      try {
        nats.publish(subject, expect(reply), body);
        Message message = reply.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
        answered = true;
        return message;
      } finally {
        if (answered) {
          expect(null);
          idle.push(this);
        } else {
          attempt(() -> dispatcher.unsubscribe(listening));
        }
      }
    }

    private synchronized String expect(CompletableFuture<Message> reply) {
      expected = reply;
      return prefix + ++requests;
    }

    private synchronized void receive(Message message) {
      if (expected != null && message.getSubject().equals(prefix + requests)) {
        expected.complete(message);
      }
    }
  }
}
