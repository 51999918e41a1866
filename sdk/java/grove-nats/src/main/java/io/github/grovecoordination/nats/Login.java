package io.github.grovecoordination.nats;

import io.nats.client.Options;
import java.io.IOException;
import java.nio.file.Path;

/** A user and a password, or a token if the user is empty. */
record Login(String user, String secret) {
  static final Login NONE = new Login("", "");

  void addTo(Options.Builder options) {
    if (!user.isEmpty()) {
      options.userInfo(user.toCharArray(), secret.toCharArray());
    } else if (!secret.isEmpty()) {
      options.token(secret.toCharArray());
    }
  }

  @Override
  public String toString() {
    return user;
  }

  /** Has the login for the next attempt to connect. */
  interface Source {
    Login read() throws IOException;

    default boolean isReplaceable() {
      return true;
    }
  }

  record Fixed(Login read) implements Source {
    @Override
    public boolean isReplaceable() {
      return false;
    }
  }

  record PasswordFile(Path file) implements Source {
    @Override
    public Login read() throws IOException {
      String[] parts = TextFile.readValue(file).split(":", 2);
      if (parts.length < 2 || parts[0].isEmpty() || parts[1].isEmpty()) {
        throw new IOException(file + ": the file must hold USER:PASSWORD");
      }
      return new Login(parts[0], parts[1]);
    }
  }

  record TokenFile(Path file) implements Source {
    @Override
    public Login read() throws IOException {
      return new Login("", TextFile.readValue(file));
    }
  }
}
