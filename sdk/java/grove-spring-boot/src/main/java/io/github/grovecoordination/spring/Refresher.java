package io.github.grovecoordination.spring;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.beans.BeansException;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.cloud.autoconfigure.RefreshAutoConfiguration.RefreshProperties;
import org.springframework.cloud.context.environment.EnvironmentChangeEvent;
import org.springframework.cloud.context.refresh.ConfigDataContextRefresher;
import org.springframework.cloud.context.scope.refresh.RefreshScope;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Lazy;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.StringUtils;

/** Applies a copy to the running service, or changes nothing. It also serves Spring Cloud's {@code /actuator/refresh}. */
final class Refresher extends ConfigDataContextRefresher {
  private static final String GIVEN_SOURCE = "groveCopyInUse";
  private static final String NEVER_REFRESHABLE = "spring.cloud.refresh.never-refreshable";

  private final Startup startup;
  private Trial trial; // null until the first change
  private volatile Copy inUse;

  Refresher(ConfigurableApplicationContext context, RefreshScope scope, RefreshProperties properties, Startup startup) {
    super(context, scope, properties);
    this.startup = startup;
    inUse = startup.copy();
    standardSources.add(GIVEN_SOURCE);
  }

  Copy inUse() {
    return inUse;
  }

  /** A refresh by hand must not bring in files that the service has rejected. */
  @Override
  protected StandardEnvironment copyEnvironment(ConfigurableEnvironment input) {
    StandardEnvironment environment = super.copyEnvironment(input);
    environment.getPropertySources().addLast(new MapPropertySource(GIVEN_SOURCE, Map.of(LocationResolver.GIVEN_COPY, inUse)));
    return environment;
  }

  /** Returns the keys that have changed, or throws the reason for the rejection. */
  synchronized Set<String> apply(Copy copy) {
    ConfigurableEnvironment environment = getContext().getEnvironment();
    copy.check(startup.expected(inUse));
    Revision good = Revision.in(environment);
    Revision next = Revision.of(copy, startup, environment);
    Set<String> keys = next.changedKeys(good);
    if (keys.isEmpty()) {
      next.install(environment);
    } else {
      trial = trial == null ? new Trial(getContext()).withOwnBeans() : trial;
      Map<String, Object> instances = trial.run(next.preview(environment), environment);
      scopedBeans().forEach(this::tryToCreate); // otherwise another thread could create a bean from two revisions
      try {
        change(next, keys, instances);
      } catch (RuntimeException | Error e) { // the service's own code has failed
        returnTo(good, keys);
        throw e;
      }
    }
    inUse = copy;
    keys.stream().filter(next::has).forEach(this::warnIfOverridden);
    return keys;
  }

  /** A bean can fail with the configuration in use, as when its database has gone. The change may be the repair. */
  private void tryToCreate(String name) {
    try {
      getContext().getBean(name);
    } catch (BeansException e) {
      logger.debug("The configuration in use no longer creates " + name, e);
    }
  }

  private void returnTo(Revision good, Set<String> keys) {
    ConfigurableEnvironment preview = good.preview(getContext().getEnvironment());
    try {
      change(good, keys, trial.run(preview, preview));
    } catch (RuntimeException e) { // the report must name the failure of the change
      logger.error("The last good configuration fails too: " + ConfigurationException.describe(e));
    }
  }

  private void warnIfOverridden(String key) {
    getContext().getEnvironment().getPropertySources().stream()
        .filter(source -> !ConfigurationPropertySources.isAttachedConfigurationPropertySource(source))
        .filter(source -> source.containsProperty(key))
        .findFirst()
        .filter(source -> !source.getName().startsWith(Documents.PREFIX))
        .ifPresent(source -> logger.warn(source.getName() + " overrides the change of " + key));
  }

  private void change(Revision revision, Set<String> keys, Map<String, Object> instances) {
    revision.install(getContext().getEnvironment());
    instances.forEach((name, instance) -> {
      if (Trial.isValueObject(getContext().getBeanFactory().getBeanDefinition(name))) {
        getScope().remove(name); // before the beans that are made from it
      } else {
        copyFields(name, instance, revision, keys);
      }
    });
    LogLevels.update(getContext(), keys);
    getContext().publishEvent(new EnvironmentChangeEvent(getContext(), keys));
    getScope().refreshAll();
    scopedBeans().forEach(getContext()::getBean);
  }

  /**
   * Prepares a mutable bean for Spring Cloud, which rebinds one property after another, and keeps the value of a removed key.
   * So this method first copies the changed values, and each field that has lost a key, from a new instance.
   */
  private void copyFields(String name, Object instance, Revision revision, Set<String> keys) {
    Object bean = getContext().getBeanFactory().getSingleton(name);
    ConfigurationProperties annotation = AnnotationUtils.findAnnotation(instance.getClass(), ConfigurationProperties.class);
    Set<String> never = StringUtils.commaDelimitedListToSet(getContext().getEnvironment().getProperty(NEVER_REFRESHABLE));
    if (bean == null || annotation == null || never.contains(name) || never.contains(instance.getClass().getName())) {
      return;
    }
    Object target = Objects.requireNonNullElse(AopProxyUtils.getSingletonTarget(bean), bean);
    Map<Field, Object> values = new HashMap<>();
    ReflectionUtils.doWithFields(instance.getClass(), field -> {
      ConfigurationPropertyName property = propertyName(annotation.prefix() + "." + field.getName());
      boolean changed = keys.stream().map(Refresher::propertyName).anyMatch(property::equals);
      if (changed || keys.stream().anyMatch(key -> property.isAncestorOf(propertyName(key)) && !revision.has(key))) {
        ReflectionUtils.makeAccessible(field);
        values.put(field, field.get(instance));
      }
    }, field -> !Modifier.isStatic(field.getModifiers()) && field.getDeclaringClass().isInstance(target));
    values.forEach((field, value) -> ReflectionUtils.setField(field, target, value));
  }

  private static ConfigurationPropertyName propertyName(String key) {
    return ConfigurationPropertyName.adapt(key, '.');
  }

  /** Returns the beans that a change creates again. It ignores spring.main.lazy-initialization. */
  private Stream<String> scopedBeans() {
    ConfigurableListableBeanFactory beans = getContext().getBeanFactory();
    return Stream.of(beans.getBeanDefinitionNames())
        .filter(name -> StartCheck.REFRESH_SCOPE.equals(beans.getBeanDefinition(name).getScope()))
        .filter(name -> beans.findAnnotationOnBean(name, Lazy.class, false) == null);
  }
}
