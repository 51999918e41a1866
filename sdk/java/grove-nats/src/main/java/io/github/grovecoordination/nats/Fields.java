package io.github.grovecoordination.nats;

import io.nats.client.support.Encoding;
import io.nats.client.support.JsonParseException;
import io.nats.client.support.JsonParser;
import io.nats.client.support.JsonValue;
import java.net.ProtocolException;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** A JSON object of a reply. A missing field is empty, 0 or false. */
record Fields(Map<String, JsonValue> map) {
  static Fields parse(byte[] json) throws ProtocolException {
    try {
      Map<String, JsonValue> map = JsonParser.parse(json).map;
      if (map == null) {
        throw new JsonParseException("it is no object");
      }
      return new Fields(map);
    } catch (JsonParseException e) {
      throw new ProtocolException("a reply is not Grove's JSON: " + e.getMessage());
    }
  }

  /** Returns the JSON of a request. The writer of jnats would trim its strings. */
  static byte[] encode(Map<String, ?> request) {
    return json(request).getBytes(StandardCharsets.UTF_8);
  }

  private static String json(Object value) {
    if (value instanceof Map<?, ?> object) {
      return object.entrySet().stream()
          .map(field -> json(field.getKey().toString()) + ":" + json(field.getValue()))
          .collect(Collectors.joining(",", "{", "}"));
    } else if (value instanceof Collection<?> array) {
      return array.stream().map(Fields::json).collect(Collectors.joining(",", "[", "]"));
    } else if (value instanceof String text) {
      return '"' + Encoding.jsonEncode(text) + '"';
    } else if (value == null || value instanceof Number || value instanceof Boolean) {
      return String.valueOf(value);
    }
    throw new IllegalArgumentException("a request cannot hold a " + value.getClass().getTypeName());
  }

  boolean has(String key) {
    return map.containsKey(key);
  }

  String text(String key) {
    return has(key) ? String.valueOf(plain(map.get(key))) : "";
  }

  /** Returns a number, which may have come as a string. */
  long number(String key) {
    return has(key) ? Long.parseLong(text(key)) : 0;
  }

  boolean flag(String key) {
    return text(key).equals("true");
  }

  /** Returns the bytes that have come as text or in base64. */
  Data data(String key) {
    return has(key + "_base64") ? Data.of(Base64.getDecoder().decode(text(key + "_base64"))) : Data.of(text(key));
  }

  Fields object(String key) {
    return new Fields(has(key) ? map.get(key).map : Map.of());
  }

  List<Fields> objects(String key) {
    return has(key) ? map.get(key).array.stream().map(item -> new Fields(item.map)).toList() : List.of();
  }

  /** Returns the fields as a new map of plain Java values. */
  Map<String, Object> values() {
    Map<String, Object> values = new HashMap<>();
    map.forEach((key, value) -> values.put(key, plain(value)));
    return values;
  }

  private static Object plain(JsonValue value) {
    return switch (value.type) {
      case MAP -> new Fields(value.map).values();
      case ARRAY -> value.array.stream().map(Fields::plain).toList();
      case INTEGER -> Long.valueOf(value.i);
      default -> value.object;
    };
  }
}
