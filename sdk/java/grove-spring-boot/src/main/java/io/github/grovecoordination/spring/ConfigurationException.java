package io.github.grovecoordination.spring;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.springframework.boot.context.properties.bind.validation.BindValidationException;
import org.springframework.boot.diagnostics.AbstractFailureAnalyzer;
import org.springframework.boot.diagnostics.FailureAnalysis;
import org.springframework.validation.FieldError;
import org.springframework.validation.ObjectError;

/** Says why the service cannot use a configuration. */
final class ConfigurationException extends RuntimeException {
  private static final long serialVersionUID = 1;

  ConfigurationException(String message) {
    super(message);
  }

  /** Returns the messages of an error and its causes. It has a line for each violated constraint, without the value. */
  static String describe(Throwable error) {
    List<String> lines = new ArrayList<>();
    for (Throwable cause = error; cause != null; cause = cause.getCause()) {
      if (cause instanceof BindValidationException invalid) {
        for (ObjectError violation : invalid.getValidationErrors()) {
          String field = violation instanceof FieldError named ? "." + named.getField() : "";
          String reason = Objects.requireNonNullElse(violation.getDefaultMessage(), violation.getCode());
          lines.add(violation.getObjectName() + field + ": " + reason);
        }
        break;
      }
      String message = Objects.requireNonNullElse(cause.getMessage(), cause.toString()).strip();
      if (lines.stream().noneMatch(line -> line.contains(message))) {
        lines.add(message);
      }
    }
    return String.join("\n", lines);
  }

  /** Replaces the stack trace of a failed start with the cause. */
  static final class Analyzer extends AbstractFailureAnalyzer<ConfigurationException> {
    @Override
    protected FailureAnalysis analyze(Throwable failure, ConfigurationException cause) {
      return new FailureAnalysis("Cannot import the configuration from Grove: " + cause.getMessage(), null, cause);
    }
  }
}
