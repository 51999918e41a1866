package io.github.grovecoordination.spring;

import io.github.grovecoordination.nats.Data;
import io.github.grovecoordination.nats.Update;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * The configuration files of all imports after one transaction.
 *
 * @param nodes the imported directories that exist, and their files, by path
 */
record Copy(SortedMap<String, Data> nodes) {
  static final Copy EMPTY = new Copy(Collections.emptySortedMap());

  /** Takes the files that Spring would look for, with any profile. names is the value of spring.config.name. */
  static Copy of(Map<String, Update> updates, List<String> names) {
    SortedMap<String, Data> nodes = new TreeMap<>();
    String anyName = names.stream().map(Pattern::quote).collect(Collectors.joining("|"));
    updates.forEach((directory, update) -> {
      Pattern file = Pattern.compile(Pattern.quote(directory) + "/(" + anyName + ")(-[^/]+)?\\.[^/.]+");
      update.nodes().forEach((path, data) -> {
        if (path.equals(directory)) {
          nodes.put(path, Data.of(""));
        } else if (file.matcher(path).matches() && Documents.isReadable(path)) {
          nodes.put(path, data);
        }
      });
    });
    return new Copy(nodes);
  }

  /** Returns a short digest of some texts. */
  static String digest(Object... parts) {
    try {
      byte[] text = Arrays.deepToString(parts).getBytes(StandardCharsets.UTF_8);
      return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(text), 0, 8);
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }

  String digest() {
    return digest(nodes.keySet(), nodes.values().stream().map(Data::bytes).toArray());
  }

  List<String> directories() {
    return nodes.keySet().stream().filter(path -> !Documents.isReadable(path)).toList();
  }

  boolean has(String directory) {
    return nodes.containsKey(directory);
  }

  /** Throws an exception if a file does not parse, or if one of the directories is missing. */
  void check(Collection<String> directories) {
    for (String directory : directories) {
      if (!has(directory)) {
        throw new ConfigurationException(directory + " does not exist, or the login may not read it");
      }
    }
    nodes.forEach(Documents::parse);
  }

  /** Leaves out the data, which can be secret. */
  @Override
  public String toString() {
    return nodes.keySet().toString();
  }
}
