package io.github.grovecoordination.nats.internal;

import io.nats.client.Options;
import io.nats.client.impl.SocketDataPort;
import java.io.IOException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;

/** A socket for jnats that checks the host name in the server's certificate. jnats itself accepts any name. */
public final class VerifiedDataPort extends SocketDataPort {
  private Options options;

  /** Only jnats calls this. */
  public VerifiedDataPort() {}

  @Override
  public void afterConstruct(Options connectionOptions) {
    options = connectionOptions;
  }

  /** Starts TLS, and keeps the plain socket for closing: the end of TLS would wait for a member that hangs. */
  @Override
  public void upgradeToSecure() throws IOException {
    String name = options.getServers().get(0).getHost(); // the only server; the field host has its IP address
    SSLSocket secured = (SSLSocket) options.getSslContext().getSocketFactory().createSocket(socket, name, port, true);
    SSLParameters parameters = secured.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    secured.setSSLParameters(parameters);
    secured.startHandshake();
    in = secured.getInputStream();
    out = secured.getOutputStream();
  }
}
