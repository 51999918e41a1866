package io.github.grovecoordination.spring;

import java.util.Map;
import java.util.Set;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.logging.LogLevel;
import org.springframework.boot.logging.LoggingSystem;
import org.springframework.context.ConfigurableApplicationContext;

/** Follows the changes of {@code logging.level}. Spring Cloud would keep the level of a removed key. */
final class LogLevels {
  private LogLevels() {}

  static void update(ConfigurableApplicationContext context, Set<String> keys) {
    LoggingSystem system = LoggingSystem.get(context.getClassLoader());
    Bindable<Map<String, LogLevel>> type = Bindable.mapOf(String.class, LogLevel.class);
    Map<String, LogLevel> levels = Binder.get(context.getEnvironment()).bind("logging.level", type).orElse(Map.of());
    for (String key : keys) {
      if (key.startsWith(Documents.LOG_LEVEL)) {
        String logger = key.substring(Documents.LOG_LEVEL.length());
        boolean root = logger.equalsIgnoreCase(LoggingSystem.ROOT_LOGGER_NAME);
        system.setLogLevel(root ? null : logger, levels.getOrDefault(logger, root ? LogLevel.INFO : null));
      }
    }
  }
}
