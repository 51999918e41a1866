package io.github.grovecoordination.spring;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.springframework.boot.context.config.ConfigData;
import org.springframework.boot.context.config.ConfigDataLoader;
import org.springframework.boot.context.config.ConfigDataLoaderContext;
import org.springframework.boot.context.config.ConfigDataResource;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.Environment;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.PropertySource;

/** Gives Spring the documents of one directory and profile. Spring decides which documents are active. */
final class Loader implements ConfigDataLoader<Loader.Directory> {
  @Override
  public ConfigData load(ConfigDataLoaderContext context, Directory directory) {
    Copy copy = directory.startup == null ? directory.given : directory.startup.copy();
    List<PropertySource<?>> sources = new ArrayList<>(); // the last has the highest precedence
    sources.add(new Anchor(directory.toString(), directory.startup));
    for (String name : directory.names) {
      for (String extension : Documents.extensions()) {
        String path = directory.path + "/" + name + directory.suffix + "." + extension;
        if (copy.nodes().containsKey(path)) {
          sources.addAll(Documents.parse(path, copy.nodes().get(path)));
        }
      }
    }
    // A bad import would fail only the next start, so the files have no imports. Only a start changes the profiles.
    return directory.startup == null && directory.suffix.isEmpty()
        ? new ConfigData(sources, ConfigData.Option.IGNORE_IMPORTS, ConfigData.Option.IGNORE_PROFILES)
        : new ConfigData(sources, ConfigData.Option.IGNORE_IMPORTS);
  }

  /** The files of one profile in a directory. They come from the start, or later from a given copy. */
  static final class Directory extends ConfigDataResource {
    private final String path;
    private final String suffix; // "-PROFILE", or empty
    private final List<String> names;
    private final Startup startup;
    private final Copy given;

    Directory(String path, String suffix, List<String> names, Startup startup, Copy given) {
      this.path = path;
      this.suffix = suffix;
      this.names = names;
      this.startup = startup;
      this.given = given;
    }

    Directory withProfile(String profile) {
      return new Directory(path, "-" + profile, names, startup, given);
    }

    @Override
    public boolean equals(Object other) {
      return other instanceof Directory && toString().equals(other.toString());
    }

    @Override
    public int hashCode() {
      return toString().hashCode();
    }

    @Override
    public String toString() {
      return Documents.PREFIX + path + "/*" + suffix;
    }
  }

  /** An empty source behind the documents of a {@link Directory}. It keeps their precedence for files that come later. */
  static final class Anchor extends MapPropertySource {
    private final Startup startup;

    Anchor(String name, Startup startup) {
      super(name, Map.of());
      this.startup = startup;
    }

    /** Returns the start that has loaded the imports of an environment. */
    static Optional<Startup> startupOf(Environment environment) {
      return ((ConfigurableEnvironment) environment).getPropertySources().stream()
          .filter(Anchor.class::isInstance)
          .flatMap(source -> Stream.ofNullable(((Anchor) source).startup))
          .findFirst();
    }
  }
}
