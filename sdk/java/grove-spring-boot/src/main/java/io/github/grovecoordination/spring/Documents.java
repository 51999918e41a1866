package io.github.grovecoordination.spring;

import io.github.grovecoordination.nats.Data;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.springframework.boot.convert.ApplicationConversionService;
import org.springframework.boot.env.PropertySourceLoader;
import org.springframework.boot.logging.LogLevel;
import org.springframework.core.convert.ConversionException;
import org.springframework.core.env.EnumerablePropertySource;
import org.springframework.core.env.PropertySource;
import org.springframework.core.io.ByteArrayResource;
import org.springframework.core.io.support.SpringFactoriesLoader;
import org.springframework.util.StringUtils;

/** Parses files with Spring's loaders. Each document of a file becomes a property source. */
final class Documents {
  static final String PREFIX = "grove:";
  static final String LOG_LEVEL = "logging.level.";

  private static final List<PropertySourceLoader> LOADERS =
      SpringFactoriesLoader.loadFactories(PropertySourceLoader.class, Documents.class.getClassLoader());

  private Documents() {}

  /** Returns the extensions of files, from the lowest precedence to the highest. */
  static List<String> extensions() {
    List<String> extensions = new ArrayList<>();
    LOADERS.forEach(loader -> extensions.addAll(List.of(loader.getFileExtensions())));
    Collections.reverse(extensions);
    return extensions;
  }

  static boolean isReadable(String path) {
    return loaderOf(path).isPresent();
  }

  private static Optional<PropertySourceLoader> loaderOf(String path) {
    String extension = StringUtils.getFilenameExtension(path);
    return LOADERS.stream().filter(loader -> Arrays.asList(loader.getFileExtensions()).contains(extension)).findFirst();
  }

  /** Returns the documents of a file. Their names change with the data, so two versions can be in one environment. */
  static List<PropertySource<?>> parse(String path, Data data) {
    Optional<PropertySourceLoader> loader = loaderOf(path);
    if (loader.isEmpty()) {
      return List.of();
    }
    try {
      String name = PREFIX + path + " (" + Copy.digest((Object) data.bytes()) + ")";
      List<PropertySource<?>> documents = loader.get().load(name, new NodeResource(path, data));
      flatten(documents).forEach(Documents::checkLogLevel);
      return documents;
    } catch (IOException | RuntimeException e) {
      throw new ConfigurationException("cannot read " + path + ": " + ConfigurationException.describe(e));
    }
  }

  /** Spring sets the log levels before it knows any bean, so a later check could not save the start. */
  private static void checkLogLevel(String key, Object value) {
    if (key.startsWith(LOG_LEVEL) && !String.valueOf(value).contains("${")) {
      try {
        ApplicationConversionService.getSharedInstance().convert(value, LogLevel.class);
      } catch (ConversionException e) {
        throw new ConfigurationException(key + ": " + value + " is none of " + List.of(LogLevel.values()));
      }
    }
  }

  /** Returns the properties of some documents. The first document with a key wins. */
  static Map<String, Object> flatten(List<PropertySource<?>> documents) {
    Map<String, Object> properties = new HashMap<>();
    for (PropertySource<?> document : documents) {
      if (document instanceof EnumerablePropertySource<?> listed) {
        Arrays.stream(listed.getPropertyNames()).forEach(key -> properties.putIfAbsent(key, listed.getProperty(key)));
      }
    }
    return properties;
  }

  private static final class NodeResource extends ByteArrayResource {
    private final String path;

    NodeResource(String path, Data data) {
      super(data.bytes());
      this.path = path;
    }

    @Override
    public String getFilename() {
      return StringUtils.getFilename(path);
    }

    @Override
    public String getDescription() {
      return PREFIX + path;
    }
  }
}
