package io.github.grovecoordination.junit;

import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.platform.commons.support.AnnotationSupport;
import org.springframework.test.annotation.DirtiesContext.HierarchyMode;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestExecutionListener;

/**
 * Closes the Spring application of a class that has a {@link GroveExtension}, before the server stops. Spring would
 * otherwise give that application to the next class, which has another server. Spring finds this listener by itself.
 */
final class SpringContextCloser implements TestExecutionListener {
  @Override
  public void afterTestClass(TestContext context) {
    if (usesGrove(context.getTestClass())) {
      context.markApplicationContextDirty(HierarchyMode.EXHAUSTIVE);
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
