package io.github.grovecoordination.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.testkit.engine.EngineTestKit;

/** Runs a user's test in another JVM, which fails or is killed, and looks at what is left. */
@Timeout(120)
class CleanupIT {
  @TempDir
  Path temporary;

  /** Prints "running" and waits for the end of its input, or prints why the extension has failed. */
  static final class UsersTest {
    @RegisterExtension
    static GroveExtension grove = new GroveExtension()
        .withRules("src/test/resources/" + System.getProperty("rules", "rules"))
        .withFiles("src/test/resources/" + System.getProperty("files", "files"), "/shop/config")
        .withSetting("log.level", System.getProperty("level", "info"));

    @Test
    void waits() throws Exception {
      System.out.println("running");
      System.in.readAllBytes();
    }

    public static void main(String[] args) {
      EngineTestKit.engine("junit-jupiter").selectors(selectClass(UsersTest.class)).execute().allEvents().failed().stream()
          .map(event -> event.getRequiredPayload(TestExecutionResult.class).getThrowable().orElseThrow())
          .forEach(failure -> System.out.println(failure.getMessage()));
    }
  }

  private Process start(String property, Map<String, String> environment) throws Exception {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    ProcessBuilder builder = new ProcessBuilder(java, "-cp", System.getProperty("java.class.path"),
        "-Djava.io.tmpdir=" + temporary, "-D" + property, UsersTest.class.getName());
    builder.environment().keySet().removeAll(List.of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS")); // Java would print them
    builder.environment().putAll(environment);
    return builder.redirectErrorStream(true).start();
  }

  private void assertOneLine(String property, Map<String, String> environment, String pattern) throws Exception {
    Process jvm = start(property, environment);
    jvm.getOutputStream().close();
    List<String> lines = jvm.inputReader().lines().toList();
    assertTrue(lines.size() == 1 && lines.get(0).matches(pattern), lines.toString());
    assertEquals(List.of(), List.of(temporary.toFile().list()));
  }

  @Test
  void theVariablesOfAnotherClusterHaveNoEffect() throws Exception {
    assertOneLine("none", Map.of("GROVE_PROFILE", "/missing", "GROVE_LOG__FORMAT", "wrong"), "running");
  }

  @Test
  void groveIsMissing() throws Exception {
    assertOneLine("none", Map.of("PATH", "/missing"), ".*grove is not on the PATH: .*");
  }

  @Test
  void aSettingIsWrong() throws Exception {
    assertOneLine("level=loud", Map.of(), "the server does not start: .*log.level.*");
  }

  @Test
  void aRuleDoesNotCompile() throws Exception {
    assertOneLine("rules=bad-rules", Map.of(), "grove validator apply .*: .*broken.*");
  }

  @Test
  void aRuleRefusesAFile() throws Exception {
    assertOneLine("files=bad-files", Map.of(), "grove import .*: .*application.yml.*min is above max.*");
  }

  @Test
  void theJvmIsKilled() throws Exception {
    Process jvm = start("none", Map.of());
    assertEquals("running", jvm.inputReader().readLine());
    List<ProcessHandle> descendants = jvm.descendants().toList();
    assertFalse(descendants.isEmpty());
    jvm.destroyForcibly();
    for (ProcessHandle process : descendants) {
      process.onExit().get();
    }
    assertEquals(List.of(), List.of(temporary.toFile().list()));
  }
}
