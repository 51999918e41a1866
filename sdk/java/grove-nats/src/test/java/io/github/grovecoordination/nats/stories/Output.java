package io.github.grovecoordination.nats.stories;

import io.nats.client.support.Encoding;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** Prints lines of JSON in UTF-8, whatever the locale is. */
final class Output {
  private Output() {}

  static void print(Object value) {
    System.out.writeBytes((json(value) + "\n").getBytes(StandardCharsets.UTF_8));
    System.out.flush();
  }

  private static String json(Object value) {
    if (value instanceof Map<?, ?> object) {
      return object.entrySet().stream()
          .map(field -> json(field.getKey()) + ":" + json(field.getValue()))
          .collect(Collectors.joining(",", "{", "}"));
    } else if (value instanceof List<?> array) {
      return array.stream().map(Output::json).collect(Collectors.joining(",", "[", "]"));
    }
    return value instanceof Number || value instanceof Boolean ? value.toString() : '"' + Encoding.jsonEncode(value.toString()) + '"';
  }
}
