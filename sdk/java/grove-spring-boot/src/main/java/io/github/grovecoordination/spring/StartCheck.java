package io.github.grovecoordination.spring;

import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationContextAware;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.ConfigurableEnvironment;

/** Runs before Spring creates the first bean. It changes to the saved copy if the files in Grove would fail the start. */
final class StartCheck implements BeanFactoryPostProcessor, ApplicationContextAware {
  static final String REFRESH_SCOPE = "refresh";

  private static final Log LOG = LogFactory.getLog(StartCheck.class);

  private ConfigurableApplicationContext context;

  @Override
  public void setApplicationContext(ApplicationContext context) {
    this.context = (ConfigurableApplicationContext) context;
  }

  @Override
  public void postProcessBeanFactory(ConfigurableListableBeanFactory beans) {
    Startup startup = Loader.Anchor.startupOf(context.getEnvironment()).orElseThrow();
    ConfigurableEnvironment environment = context.getEnvironment();
    Revision.of(startup.copy(), startup, environment).install(environment); // a later import can have replaced the copy
    startup.saved().filter(saved -> !saved.equals(startup.copy())).ifPresent(saved -> fallBackIfInvalid(startup, saved));
    String source = startup.saved().isPresent() ? "from the saved copy " + startup.store() : "without the files in Grove";
    startup.fallbackCause().ifPresent(cause -> LOG.warn("Starting " + source + ": " + cause));
    for (String name : beans.getBeanDefinitionNames()) {
      BeanDefinition definition = beans.getBeanDefinition(name);
      if (Trial.isValueObject(definition) && definition.isSingleton()) { // Spring Cloud cannot rebind a record, so replace it
        definition.setScope(REFRESH_SCOPE);
      }
    }
  }

  private void fallBackIfInvalid(Startup startup, Copy saved) {
    if (!startup.expected(Copy.EMPTY).stream().allMatch(saved::has)) {
      return;
    }
    ConfigurableEnvironment environment = context.getEnvironment();
    Revision good = Revision.of(saved, startup, environment);
    try {
      new Trial(context).run(environment, good.preview(environment));
    } catch (RuntimeException e) {
      Set<String> keys = good.changedKeys(Revision.in(environment));
      good.install(environment);
      LogLevels.update(context, keys);
      startup.fallBack(ConfigurationException.describe(e));
    }
  }
}
