package io.github.grovecoordination.spring;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.springframework.boot.context.config.ConfigDataEnvironmentPostProcessor;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.core.env.AbstractEnvironment;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.MutablePropertySources;
import org.springframework.core.env.PropertySource;
import org.springframework.core.env.StandardEnvironment;

/** The property sources that a copy has with the service's profiles, from the highest precedence to the lowest. */
record Revision(List<PropertySource<?>> sources) {
  /** Returns the sources that an environment has from Grove. */
  static Revision in(ConfigurableEnvironment environment) {
    return new Revision(
        environment.getPropertySources().stream().filter(source -> source.getName().startsWith(Documents.PREFIX)).toList());
  }

  /** Lets Spring import a copy into an empty environment. */
  static Revision of(Copy copy, Startup startup, ConfigurableEnvironment live) {
    StandardEnvironment scratch = new StandardEnvironment();
    scratch.setActiveProfiles(live.getActiveProfiles());
    scratch.setDefaultProfiles(live.getDefaultProfiles());
    scratch.getPropertySources().addFirst(new MapPropertySource("imports", Map.of(
        LocationResolver.GIVEN_COPY, copy,
        "spring.config.name", startup.names(),
        "spring.config.location", startup.directories().stream().map(path -> Documents.PREFIX + path).toList(),
        "spring.config.additional-location", "",
        "spring.config.import", "")));
    ConfigDataEnvironmentPostProcessor.applyTo(scratch);
    Map<String, List<PropertySource<?>>> byAnchor = new HashMap<>();
    List<PropertySource<?>> group = new ArrayList<>();
    for (PropertySource<?> source : in(scratch).sources) {
      group.add(source);
      if (source instanceof Loader.Anchor) {
        byAnchor.put(source.getName(), group);
        group = new ArrayList<>();
      }
    }
    List<PropertySource<?>> sources = new ArrayList<>(); // the order of the anchors depends on where the imports are declared
    in(live).sources.forEach(source -> sources.addAll(byAnchor.getOrDefault(source.getName(), List.of())));
    return new Revision(sources);
  }

  /** Returns the keys whose values differ from those of another revision. */
  Set<String> changedKeys(Revision other) {
    Map<String, Object> own = Documents.flatten(sources);
    Map<String, Object> others = Documents.flatten(other.sources);
    return Stream.concat(own.keySet().stream(), others.keySet().stream())
        .filter(key -> !Objects.equals(own.get(key), others.get(key)))
        .collect(Collectors.toCollection(TreeSet::new));
  }

  boolean has(String key) {
    return sources.stream().anyMatch(source -> source.containsProperty(key));
  }

  /** Returns what an environment would be with this revision. */
  ConfigurableEnvironment preview(ConfigurableEnvironment live) {
    ConfigurableEnvironment preview = new AbstractEnvironment(new MutablePropertySources(live.getPropertySources())) {};
    ConfigurationPropertySources.attach(preview);
    install(preview);
    return preview;
  }

  /**
   * Replaces the revision of an environment. It adds documents from the top, and then removes documents from the bottom. So a
   * thread that reads a key meanwhile gets its old value or its new value.
   */
  void install(ConfigurableEnvironment environment) {
    MutablePropertySources target = environment.getPropertySources();
    List<PropertySource<?>> obsolete = new ArrayList<>(in(environment).sources);
    obsolete.removeAll(sources); // compares the names
    for (int i = 0; i < sources.size(); i++) {
      String successor = sources.stream().skip(i).map(PropertySource::getName).filter(target::contains).findFirst().orElseThrow();
      if (!successor.equals(sources.get(i).getName())) {
        target.addBefore(successor, sources.get(i));
      }
    }
    Collections.reverse(obsolete);
    obsolete.forEach(source -> target.remove(source.getName()));
  }
}
