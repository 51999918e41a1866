package io.github.grovecoordination.nats;

import io.github.grovecoordination.nats.internal.VerifiedDataPort;
import io.nats.client.AuthenticationException;
import io.nats.client.Connection;
import io.nats.client.ErrorListener;
import io.nats.client.Nats;
import io.nats.client.Options;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/**
 * Opens a connection of jnats to one member. That connection never reconnects, because jnats would keep its first password
 * and its first CA, give up after two refusals, and send old requests beside their repetitions.
 */
record Dialer(Path caFile, Consumer<Options.Builder> change) {
  Session dial(URI url, Login login) throws IOException, InterruptedException {
    FirstError error = new FirstError();
    ExecutorService callbacks = Threads.serial();
    Options.Builder options = options(List.of(url.toString()), login);
    options.errorListener(error).callbackExecutor(callbacks).noReconnect().ignoreDiscoveredServers();
    try {
      return new Session(Nats.connect(options.build()));
    } catch (AuthenticationException e) {
      throw new RefusedException(RefusedException.AUTH_FAILED, "the login is wrong or revoked at " + Servers.address(url));
    } catch (IOException e) {
      callbacks.shutdown();
      callbacks.awaitTermination(Service.TIMEOUT.toNanos(), TimeUnit.NANOSECONDS); // a callback has the reason
      throw new IOException("cannot connect to " + Servers.address(url) + ": " + error.text, e);
    }
  }

  Options.Builder options(List<String> urls, Login login) throws IOException {
    Options.Builder options = Options.builder()
        .servers(urls.toArray(String[]::new))
        .connectionTimeout(Service.TIMEOUT)
        .hostnameResolveMode(Options.HostnameResolveMode.ResolveToAllIncludeIPV6)
        .dataPortType(VerifiedDataPort.class.getName())
        .executor(Threads.POOL)
        .connectExecutor(Threads.POOL)
        .scheduledExecutor(Threads.TIMER);
    if (caFile != null) {
      options.sslContext(trust());
    }
    login.addTo(options);
    change.accept(options);
    return options;
  }

  private SSLContext trust() throws IOException {
    byte[] pem = TextFile.read(caFile).getBytes(StandardCharsets.UTF_8);
    try {
      KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
      store.load(null, null);
      for (Certificate ca : CertificateFactory.getInstance("X.509").generateCertificates(new ByteArrayInputStream(pem))) {
        store.setCertificateEntry("ca" + store.size(), ca);
      }
      if (store.size() == 0) {
        throw new CertificateException("the file is empty");
      }
      TrustManagerFactory trusted = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
      trusted.init(store);
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(null, trusted.getTrustManagers(), null);
      return context;
    } catch (GeneralSecurityException e) {
      throw new IOException(caFile + ": the file must hold certificates in the PEM format: " + e.getMessage(), e);
    }
  }

  /** Keeps the reason for a failed attempt, which the exception of jnats lacks. */
  private static final class FirstError implements ErrorListener {
    private static final String UNKNOWN = "no answer";

    private volatile String text = UNKNOWN;

    @Override
    public void errorOccurred(Connection connection, String error) {
      if (text.equals(UNKNOWN)) {
        text = error;
      }
    }

    @Override
    public void exceptionOccurred(Connection connection, Exception error) {
      Throwable cause = error instanceof ExecutionException ? error.getCause() : error;
      if (cause.getCause() instanceof CertificateException) {
        errorOccurred(connection, "cannot verify the member's certificate: " + cause);
      } else if (!(cause instanceof TimeoutException)) {
        errorOccurred(connection, cause.toString());
      }
    }
  }
}
