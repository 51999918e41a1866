package io.github.grovecoordination.spring;

import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.cloud.autoconfigure.RefreshAutoConfiguration;
import org.springframework.cloud.autoconfigure.RefreshAutoConfiguration.RefreshProperties;
import org.springframework.cloud.context.scope.refresh.RefreshScope;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Condition;
import org.springframework.context.annotation.ConditionContext;
import org.springframework.context.annotation.Conditional;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;
import org.springframework.core.type.AnnotatedTypeMetadata;

/** Makes a service follow the directories that it imports from Grove. */
@AutoConfiguration(before = RefreshAutoConfiguration.class)
@Conditional(GroveAutoConfiguration.HasImports.class)
@ConditionalOnProperty(name = RefreshAutoConfiguration.REFRESH_SCOPE_ENABLED, matchIfMissing = true)
public final class GroveAutoConfiguration {
  private final Startup startup;

  GroveAutoConfiguration(Environment environment) {
    startup = Loader.Anchor.startupOf(environment).orElseThrow();
  }

  @Bean
  static StartCheck groveStartCheck() {
    return new StartCheck();
  }

  @Bean
  Refresher groveRefresher(ConfigurableApplicationContext context, RefreshScope scope, RefreshProperties properties) {
    return new Refresher(context, scope, properties, startup);
  }

  @Bean
  Follower groveFollower(ApplicationContext context, Refresher refresher) {
    return new Follower(context, startup, refresher);
  }

  static final class HasImports implements Condition {
    @Override
    public boolean matches(ConditionContext context, AnnotatedTypeMetadata metadata) {
      return Loader.Anchor.startupOf(context.getEnvironment()).isPresent();
    }
  }

  /** The status is always UP. Otherwise an outage of Grove would make probes stop all services at once. */
  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.boot.actuate.health.HealthIndicator")
  static final class HealthOfBoot3 {
    @Bean
    HealthIndicator groveHealthIndicator(Follower follower) {
      return () -> Health.up().withDetails(follower.health()).build();
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.boot.health.contributor.HealthIndicator")
  @ConditionalOnMissingClass("org.springframework.boot.actuate.health.HealthIndicator")
  static final class HealthOfBoot4 {
    @Bean
    org.springframework.boot.health.contributor.HealthIndicator groveHealthIndicator(Follower follower) {
      return () -> org.springframework.boot.health.contributor.Health.up().withDetails(follower.health()).build();
    }
  }
}
