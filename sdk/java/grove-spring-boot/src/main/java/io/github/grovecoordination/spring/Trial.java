package io.github.grovecoordination.spring;

import java.lang.reflect.Executable;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.springframework.beans.BeanUtils;
import org.springframework.beans.TypeMismatchException;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.ConfigurationPropertiesBinding;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.context.properties.bind.BindHandler;
import org.springframework.boot.context.properties.bind.BindMethod;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.PropertySourcesPlaceholdersResolver;
import org.springframework.boot.context.properties.bind.handler.IgnoreErrorsBindHandler;
import org.springframework.boot.context.properties.bind.handler.IgnoreTopLevelConverterNotFoundBindHandler;
import org.springframework.boot.context.properties.bind.handler.NoUnboundElementsBindHandler;
import org.springframework.boot.context.properties.bind.validation.ValidationBindHandler;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.context.properties.source.UnboundElementsSourceFilter;
import org.springframework.boot.convert.ApplicationConversionService;
import org.springframework.boot.validation.MessageInterpolatorFactory;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.MessageSource;
import org.springframework.context.annotation.Bean;
import org.springframework.core.MethodParameter;
import org.springframework.core.convert.TypeDescriptor;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import org.springframework.validation.Validator;
import org.springframework.validation.annotation.Validated;
import org.springframework.validation.beanvalidation.LocalValidatorFactoryBean;

/** Binds and validates the properties of beans in an environment, as a start would. It changes no bean. */
final class Trial {
  private static final boolean HAS_BEAN_VALIDATION =
      ClassUtils.isPresent("jakarta.validation.Validator", Trial.class.getClassLoader());

  private final ConfigurableApplicationContext context;
  private final ConfigurableListableBeanFactory beans;
  private final ApplicationConversionService conversion = new ApplicationConversionService();
  private final List<Validator> ownValidators = new ArrayList<>();
  private MessageSource messages; // null until the context has started
  private Validator beanValidator; // null until a bean needs it

  Trial(ConfigurableApplicationContext context) {
    this.context = context;
    beans = context.getBeanFactory();
  }

  /** Adds the converters, the validator and the messages of the service. They are beans, so the context must have started. */
  Trial withOwnBeans() {
    messages = context;
    ApplicationConversionService.addBeans(conversion, beans, ConfigurationPropertiesBinding.VALUE);
    if (beans.containsBean(EnableConfigurationProperties.VALIDATOR_BEAN_NAME)) {
      ownValidators.add(beans.getBean(EnableConfigurationProperties.VALIDATOR_BEAN_NAME, Validator.class));
    }
    return this;
  }

  /**
   * Returns a new instance of each {@code @ConfigurationProperties} bean by name, or throws Spring's error. An error that the
   * good environment causes too does not count, because some beans need more than their properties.
   */
  Map<String, Object> run(Environment candidate, Environment good) {
    Map<String, Object> instances = new HashMap<>();
    for (String name : beans.getBeanDefinitionNames()) {
      try {
        check(name, candidate).ifPresent(instance -> instances.put(name, instance));
      } catch (RuntimeException | LinkageError e) {
        if (passes(name, good)) {
          throw e;
        }
      }
    }
    return instances;
  }

  private boolean passes(String name, Environment environment) {
    try {
      check(name, environment);
      return true;
    } catch (RuntimeException | LinkageError e) {
      return false;
    }
  }

  private Optional<Object> check(String name, Environment environment) {
    Class<?> type = ClassUtils.getUserClass(Objects.requireNonNullElse(beans.getType(name, false), Object.class));
    RootBeanDefinition definition = (RootBeanDefinition) beans.getMergedBeanDefinition(name);
    ReflectionUtils.doWithFields(type, field -> checkValue(field.getAnnotation(Value.class), new TypeDescriptor(field), environment));
    Stream.of(type.getDeclaredConstructors()).forEach(constructor -> checkParameters(constructor, environment));
    ReflectionUtils.doWithMethods(type, method -> checkParameters(method, environment),
        method -> !method.isAnnotationPresent(Bean.class));
    Stream.ofNullable(definition.getResolvedFactoryMethod()).forEach(method -> checkParameters(method, environment));
    return Optional.ofNullable(beans.findAnnotationOnBean(name, ConfigurationProperties.class, false))
        .map(annotation -> bind(name, type, annotation, environment));
  }

  private void checkParameters(Executable executable, Environment environment) {
    for (int i = 0; i < executable.getParameterCount(); i++) {
      MethodParameter parameter = MethodParameter.forExecutable(executable, i);
      Value value = parameter.getParameterAnnotation(Value.class);
      if (value != null || executable.isAnnotationPresent(Value.class)) {
        checkValue(value != null ? value : executable.getAnnotation(Value.class), new TypeDescriptor(parameter), environment);
      }
    }
  }

  private void checkValue(Value value, TypeDescriptor type, Environment environment) {
    if (value == null) {
      return;
    }
    String text = environment.resolveRequiredPlaceholders(value.value());
    try {
      if (!text.contains("#{")) { // an expression could call beans
        beans.getTypeConverter().convertIfNecessary(text, type.getType(), type);
      }
    } catch (TypeMismatchException e) {
      throw new ConfigurationException(value.value() + ": " + e.getMessage());
    }
  }

  private <T> T bind(String name, Class<T> type, ConfigurationProperties annotation, Environment environment) {
    Bindable<T> target = isValueObject(beans.getBeanDefinition(name))
        ? Bindable.of(type).withBindMethod(BindMethod.VALUE_OBJECT)
        : Bindable.of(type).withExistingValue(instantiate(name, type)).withBindMethod(BindMethod.JAVA_BEAN);
    BindHandler handler = new IgnoreTopLevelConverterNotFoundBindHandler();
    if (annotation.ignoreInvalidFields()) {
      handler = new IgnoreErrorsBindHandler(handler);
    }
    if (!annotation.ignoreUnknownFields()) {
      handler = new NoUnboundElementsBindHandler(handler, new UnboundElementsSourceFilter());
    }
    List<Validator> validators = new ArrayList<>(ownValidators);
    if (HAS_BEAN_VALIDATION && beans.findAnnotationOnBean(name, Validated.class, false) != null) {
      validators.add(beanValidator());
    }
    handler = new ValidationBindHandler(handler, validators.toArray(Validator[]::new));
    Binder binder = new Binder(ConfigurationPropertySources.get(environment), new PropertySourcesPlaceholdersResolver(environment),
        conversion, beans::copyRegisteredEditorsTo);
    T bound = target.getValue() == null
        ? binder.bindOrCreate(annotation.prefix(), target, handler)
        : binder.bind(annotation.prefix(), target, handler).orElseGet(target.getValue());
    if (bound instanceof Validator itself) {
      binder.bind(annotation.prefix(), target, new ValidationBindHandler(itself));
    }
    return bound;
  }

  /** Returns an instance without properties. A constructor can get other beans only when the context has started. */
  private <T> T instantiate(String name, Class<T> type) {
    boolean needsBeans = Stream.of(type.getDeclaredConstructors()).allMatch(constructor -> constructor.getParameterCount() > 0);
    if (needsBeans && messages != null && beans.getBeanDefinition(name).getFactoryMethodName() == null) {
      return type.cast(beans.autowire(type, ConfigurableListableBeanFactory.AUTOWIRE_CONSTRUCTOR, false));
    }
    return BeanUtils.instantiateClass(type);
  }

  /** Reports whether Spring binds a bean through its constructor. */
  static boolean isValueObject(BeanDefinition definition) {
    return definition.getAttribute(BindMethod.class.getName()) == BindMethod.VALUE_OBJECT;
  }

  private Validator beanValidator() {
    if (beanValidator == null) {
      beanValidator = BeanValidation.create(context, messages);
    }
    return beanValidator;
  }

  /** The JVM loads this class only if the service has Bean Validation. */
  private static final class BeanValidation {
    static Validator create(ConfigurableApplicationContext context, MessageSource messages) {
      LocalValidatorFactoryBean validator = new LocalValidatorFactoryBean();
      validator.setApplicationContext(context);
      validator.setMessageInterpolator(new MessageInterpolatorFactory(messages).getObject());
      validator.afterPropertiesSet();
      return validator;
    }
  }
}
