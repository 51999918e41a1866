package io.github.grovecoordination.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.grovecoordination.junit.GroveExtension;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ConfigurableApplicationContext;

/** Tests a service as its team would: with the JUnit extension, and with the settings of production. */
@SpringBootTest(classes = Shop.class, properties = {"spring.config.location=classpath:production.properties", "repeat=1"})
@ExtendWith(OutputCaptureExtension.class)
@Timeout(300)
class ExtensionIT {
  @RegisterExtension
  static GroveExtension grove = new GroveExtension().withFiles("src/test/resources/settings", "/shop/config");

  @Autowired
  private ConfigurableApplicationContext context;

  @Test
  void theServiceFollowsTheServerOfTheTest(CapturedOutput log) throws Exception {
    Shop.Greeter greeter = context.getBean(Shop.Greeter.class);
    assertEquals("from Grove 1-10", greeter.text());

    grove.run("set", "/shop/config/application.yml", "{pool: {min: 2, max: 20}, repeat: 2}");
    while (!log.getOut().contains("Applied a change")) {
      Thread.sleep(50);
    }
    assertEquals("hello 2-20", greeter.text());
    assertTrue(log.getOut().contains("overrides the change of repeat"), log.getOut());
  }
}
