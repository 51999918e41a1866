package io.github.grovecoordination.spring;

import java.util.List;
import org.springframework.boot.context.config.ConfigDataLocation;
import org.springframework.boot.context.config.ConfigDataLocationResolver;
import org.springframework.boot.context.config.ConfigDataLocationResolverContext;
import org.springframework.boot.context.config.Profiles;
import org.springframework.boot.context.properties.bind.BindResult;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.util.CollectionUtils;

/** Resolves {@code grove:/PATH}. Spring creates an instance for each pass over the imports. */
final class LocationResolver implements ConfigDataLocationResolver<Loader.Directory> {
  /** The key of a {@link Copy} that a pass after the start reads, instead of asking Grove. */
  static final String GIVEN_COPY = "grove.given-copy";

  private Startup startup;

  @Override
  public boolean isResolvable(ConfigDataLocationResolverContext context, ConfigDataLocation location) {
    return location.hasPrefix(Documents.PREFIX);
  }

  @Override
  public List<Loader.Directory> resolve(ConfigDataLocationResolverContext context, ConfigDataLocation location) {
    String path = location.getNonPrefixedValue(Documents.PREFIX).replaceFirst("/$", "");
    Binder binder = context.getBinder();
    List<String> names = binder.bind("spring.config.name", Bindable.listOf(String.class)).orElse(List.of("application"));
    BindResult<Object> given = binder.bind(GIVEN_COPY, Object.class);
    if (given.isBound()) {
      return List.of(new Loader.Directory(path, "", names, null, (Copy) given.get()));
    }
    if (startup == null) {
      Settings settings = Settings.bind(binder);
      if (CollectionUtils.isEmpty(settings.servers())) {
        if (location.isOptional()) {
          return List.of();
        }
        throw new ConfigurationException("set grove.servers beside the import, as in tls://localhost:4222");
      }
      startup = new Startup(settings, binder, names, path);
    }
    startup.add(path, location.isOptional());
    return List.of(new Loader.Directory(path, "", names, startup, null));
  }

  @Override
  public List<Loader.Directory> resolveProfileSpecific(
      ConfigDataLocationResolverContext context, ConfigDataLocation location, Profiles profiles) {
    return resolve(context, location).stream().flatMap(base -> profiles.getAccepted().stream().map(base::withProfile)).toList();
  }
}
