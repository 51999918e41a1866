package io.github.grovecoordination.nats;

import io.nats.client.Options;
import java.net.URI;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** The URLs that a connection tries in turn: those of the program, and those that the last member has advertised. */
final class Servers {
  private static final List<String> SCHEMES = List.of("tls", "nats");

  private final List<URI> given;
  private final Options options;
  private final List<URI> turns = new ArrayList<>();

  Servers(Options options) {
    this.options = options;
    given = options.getServers();
    for (URI url : given) {
      if (!SCHEMES.contains(url.getScheme())) { // with the other schemes, jnats would not verify the member's certificate
        throw new IllegalArgumentException("the URL of " + address(url) + " must begin with tls:// or nats://");
      }
    }
    turns.addAll(given);
    shuffle();
  }

  URI next() {
    Collections.rotate(turns, -1);
    return turns.get(turns.size() - 1);
  }

  /** Replaces the advertised addresses when the connection leaves a member. That member gets the last turn. */
  void leave(URI member, List<String> advertised) {
    if (options.isIgnoreDiscoveredServers()) {
      return;
    }
    String prefix = member.getScheme() + "://" + (member.getRawUserInfo() == null ? "" : member.getRawUserInfo() + "@");
    List<URI> known = new ArrayList<>(given);
    advertised.forEach(address -> known.add(URI.create(prefix + address)));
    turns.clear();
    known.stream().distinct().filter(url -> !url.equals(member)).forEach(turns::add);
    shuffle();
    turns.add(member);
  }

  private void shuffle() {
    if (!options.isNoRandomize()) {
      Collections.shuffle(turns);
    }
  }

  /** Returns a URL without its login, for messages. */
  static String address(URI url) {
    return url.getHost() + ":" + url.getPort();
  }
}
