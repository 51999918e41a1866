package io.github.grovecoordination.junit;

import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.platform.commons.support.AnnotationSupport;
import org.springframework.test.annotation.DirtiesContext.HierarchyMode;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestExecutionListener;
import org.springframework.test.context.support.DependencyInjectionTestExecutionListener;

/**
 * Closes the Spring application of a class that has a {@link GroveExtension}, before and after that class. Spring would
 * otherwise share an application between classes that have different servers. Spring finds this listener by itself.
 */
final class SpringContextCloser implements TestExecutionListener {
  @Override
  public void beforeTestClass(TestContext context) {
    close(context);
  }

  @Override
  public void afterTestClass(TestContext context) {
    close(context);
  }

  private static void close(TestContext context) {
    if (usesGrove(context.getTestClass())) {
      context.markApplicationContextDirty(HierarchyMode.EXHAUSTIVE);
      context.setAttribute(DependencyInjectionTestExecutionListener.REINJECT_DEPENDENCIES_ATTRIBUTE, true); // for PER_CLASS
    }
  }

  private static boolean usesGrove(Class<?> type) {
    if (type == null) {
      return false;
    }
    boolean hasField = AnnotationSupport.findAnnotatedFields(type, RegisterExtension.class).stream()
        .anyMatch(field -> field.getType() == GroveExtension.class);
    return hasField || usesGrove(type.getEnclosingClass());
  }
}
