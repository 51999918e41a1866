package io.github.grovecoordination.spring;

import jakarta.validation.constraints.AssertTrue;
import jakarta.validation.constraints.Max;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.core.env.Environment;
import org.springframework.validation.annotation.Validated;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** A service with each kind of bean that takes properties. */
@Configuration(proxyBeanMethods = false)
@EnableAutoConfiguration
@EnableConfigurationProperties({Shop.Pool.class, Shop.Limits.class})
@Import({Shop.Greeter.class, Shop.Api.class, Shop.Queue.class})
class Shop {
  public static void main(String[] args) {
    SpringApplication.run(Shop.class, args);
  }

  @Validated
  @ConfigurationProperties("pool")
  record Pool(int min, @Max(500) int max) {
    @AssertTrue(message = "min must not exceed max")
    boolean isOrdered() {
      return min <= max;
    }
  }

  @ConfigurationProperties("limits")
  static class Limits {
    private final Map<String, Integer> byUser = new TreeMap<>();
    private int rate = 7;

    public Map<String, Integer> getByUser() {
      return byUser;
    }

    public int getRate() {
      return rate;
    }

    public void setRate(int rate) {
      this.rate = rate;
    }
  }

  @Validated
  @ConfigurationProperties("queue")
  static class Queue {
    @Max(9)
    private int size;

    @Autowired
    Queue(Environment environment) {
      size = environment.getActiveProfiles().length;
    }

    public int getSize() {
      return size;
    }

    public void setSize(int size) {
      this.size = size;
    }
  }

  @RefreshScope
  static class Greeter {
    static volatile Set<String> refused = Set.of("rude");

    private final String text;

    Greeter(@Value("${greeting:hello}") String greeting, @Value("${repeat:1}") int repeat, Pool pool) {
      if (refused.contains(greeting)) {
        throw new IllegalArgumentException("the greeting is " + greeting);
      }
      text = greeting.repeat(repeat) + " " + pool.min() + "-" + pool.max();
    }

    String text() {
      return text;
    }
  }

  @RestController
  static class Api {
    private final Greeter greeter;

    Api(Greeter greeter) {
      this.greeter = greeter;
    }

    @GetMapping("/")
    String greet() {
      return greeter.text();
    }
  }
}
