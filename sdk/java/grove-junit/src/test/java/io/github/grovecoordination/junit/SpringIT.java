package io.github.grovecoordination.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.platform.testkit.engine.EngineTestKit;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** Runs classes for which Spring would share one application. Each class must see its own server. */
class SpringIT {
  @Configuration
  static class Application {
    @Bean
    String address(@Value("${grove.test.nats}") String address) {
      return address;
    }
  }

  @SpringBootTest(classes = Application.class)
  abstract static class UsersTest {
    @RegisterExtension
    static GroveExtension grove = new GroveExtension();

    @Value("#{address}")
    String address;

    @Autowired
    ConfigurableApplicationContext application;

    @Test
    void theApplicationHasTheAddress() {
      assertEquals(grove.nats(), address);
      assertTrue(application.isActive());
    }
  }

  static class First extends UsersTest {}

  @TestInstance(TestInstance.Lifecycle.PER_CLASS)
  static class Second extends UsersTest {}

  @Test
  void eachClassGetsItsOwnApplication() {
    EngineTestKit.engine("junit-jupiter").selectors(selectClass(First.class), selectClass(Second.class)).execute()
        .testEvents().assertStatistics(tests -> tests.started(2).succeeded(2));
  }
}
