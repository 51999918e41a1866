package io.github.grovecoordination.spring;

import io.github.grovecoordination.nats.Update;
import java.time.Instant;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;

/** Collects the imports of a start, and chooses between the files in Grove and the saved copy. */
final class Startup {
  private final Settings settings;
  private final List<String> names;
  private final String application;
  private final SavedCopy store;
  private final Optional<Copy> saved;
  private final Set<String> directories = new LinkedHashSet<>();
  private final Set<String> required = new LinkedHashSet<>();

  private Set<String> fetched = Set.of();
  private Copy copy = Copy.EMPTY;
  private Instant confirmed = Instant.now();
  private String fallbackCause; // why the copy is not from Grove, or null

  /** Each cluster, service and set of profiles has its own saved copy. */
  Startup(Settings settings, Binder binder, List<String> names, String firstDirectory) {
    this.settings = settings;
    this.names = names;
    application = binder.bind("spring.application.name", String.class).orElse("application");
    List<String> profiles = binder.bind("spring.profiles.active", Bindable.listOf(String.class)).orElse(List.of());
    String digest = Copy.digest(new TreeSet<>(settings.servers()), firstDirectory, application, names, profiles);
    store = new SavedCopy(settings.stateDirectory(), application.replaceAll("\\W", "-") + "-" + digest);
    saved = store.read();
  }

  /** Adds an import. The first call also reads the directories of the last run, so that one choice covers all imports. */
  void add(String directory, boolean optional) {
    settings.checkImport(directory);
    directories.add(directory);
    if (!optional) {
      required.add(directory);
    }
    try {
      if (fallbackCause == null) {
        choose();
      }
    } catch (ConfigurationException e) {
      if (saved.isEmpty()) {
        throw e;
      }
      fallBack(e.getMessage());
    }
    if (!required.stream().allMatch(copy::has)) {
      throw new ConfigurationException(fallbackCause + "; and there is no saved copy of " + required);
    }
  }

  private void choose() {
    if (!fetched.containsAll(directories) && !fetch()) {
      return;
    }
    copy.check(expected(saved.orElse(Copy.EMPTY)));
    if (saved.isPresent() && store.takeRejected(copy)) {
      fallBack("the last run has rejected the files in Grove");
    }
  }

  private boolean fetch() {
    fetched = new HashSet<>(directories);
    saved.map(Copy::directories).ifPresent(fetched::addAll);
    try (Mirrors mirrors = new Mirrors(settings.connect(), fetched)) {
      Optional<Map<String, Update>> updates = mirrors.await(Map.of(), settings.startTimeout());
      if (updates.isEmpty()) {
        fallBack(mirrors.failure().orElse("no member has answered within grove.start-timeout"));
        return false;
      }
      copy = Copy.of(updates.get(), names);
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException("the start was interrupted", e);
    }
  }

  /** Changes to the saved copy, or to no files if there is no saved copy. */
  void fallBack(String cause) {
    fallbackCause = cause;
    copy = saved.orElse(Copy.EMPTY);
    confirmed = saved.isPresent() ? store.confirmed() : confirmed;
  }

  /** Returns the directories that must exist. An optional directory must stay, because a lost permission would hide it too. */
  List<String> expected(Copy previous) {
    return directories.stream().filter(directory -> required.contains(directory) || previous.has(directory)).toList();
  }

  Settings settings() {
    return settings;
  }

  /** Returns the value of spring.config.name. */
  List<String> names() {
    return names;
  }

  String application() {
    return application;
  }

  Set<String> directories() {
    return directories;
  }

  SavedCopy store() {
    return store;
  }

  Optional<Copy> saved() {
    return saved;
  }

  Copy copy() {
    return copy;
  }

  /** Returns when the copy was last known to be current. */
  Instant confirmed() {
    return confirmed;
  }

  Optional<String> fallbackCause() {
    return Optional.ofNullable(fallbackCause);
  }
}
