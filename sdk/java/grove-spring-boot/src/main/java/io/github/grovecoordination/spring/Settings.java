package io.github.grovecoordination.spring;

import io.github.grovecoordination.nats.GroveConnection;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.util.StringUtils;

/** The properties below {@code grove}. The service reads them once, before it imports any file from Grove. */
record Settings(
    List<String> servers,
    String caFile,
    String loginFile,
    String tokenFile,
    String report,
    String reportName,
    String stateDir,
    @DefaultValue("10s") Duration startTimeout) {

  /** An empty value counts as none, so that a test can override the settings of production. */
  Settings {
    caFile = orNull(caFile);
    loginFile = orNull(loginFile);
    tokenFile = orNull(tokenFile);
    report = orNull(report);
    reportName = orNull(reportName);
    stateDir = orNull(stateDir);
  }

  private static String orNull(String value) {
    return StringUtils.hasText(value) ? value : null;
  }

  static Settings bind(Binder binder) {
    return binder.bindOrCreate("grove", Settings.class);
  }

  GroveConnection connect() {
    if (loginFile != null && tokenFile != null) {
      throw new ConfigurationException("set grove.login-file or grove.token-file, and not both");
    }
    try {
      GroveConnection.Builder builder = GroveConnection.to(servers.toArray(String[]::new));
      Optional.ofNullable(caFile).map(Path::of).ifPresent(builder::caFile);
      Optional.ofNullable(loginFile).map(Path::of).ifPresent(builder::loginFile);
      Optional.ofNullable(tokenFile).map(Path::of).ifPresent(builder::tokenFile);
      return builder.connect();
    } catch (IOException e) {
      throw new ConfigurationException(e.getMessage());
    }
  }

  /** Returns the directory of the saved copies. The default belongs to the user, unlike the temporary directory. */
  Path stateDirectory() {
    if (stateDir != null) {
      return Path.of(stateDir);
    }
    String home = System.getenv().getOrDefault("HOME", System.getProperty("user.home"));
    String state = System.getenv("XDG_STATE_HOME");
    return StringUtils.hasText(state) ? Path.of(state, "grove") : Path.of(home, ".local", "state", "grove");
  }

  /** Refuses a path that is no directory, or in which each report would be a change that causes the next report. */
  void checkImport(String directory) {
    if (!directory.matches("(/[^/]+)+") || Documents.isReadable(directory)) {
      throw new ConfigurationException("grove:" + directory + " must name a directory, as in grove:/shop/config");
    }
    if (report != null && ((report + "/").startsWith(directory + "/") || directory.startsWith(report + "/"))) {
      throw new ConfigurationException("grove.report " + report + " and " + directory + " must not overlap");
    }
  }
}
