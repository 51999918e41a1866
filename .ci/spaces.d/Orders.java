import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.KeeperException;

/**
 * An application on Curator in the space /orders. One of its two instances leads and holds a lock all the time. For each
 * line of the input, both number orders under another lock for some seconds, and a cache follows them. It then prints one
 * line with the times, or fails if it has lost a connection, a lock or a number, or can see the space /jobs.
 */
public class Orders {
  static final AtomicReference<ConnectionState> trouble = new AtomicReference<>();

  public static void main(String[] args) throws Exception {
    try (CuratorFramework one = client(args[0]); CuratorFramework other = client(args[0]);
        CuratorCache cache = CuratorCache.build(other, "/orders/last");
        LeaderLatch leader = new LeaderLatch(one, "/orders/leader", "one");
        LeaderLatch standby = new LeaderLatch(other, "/orders/leader", "other")) {
      one.create().forPath("/orders/last", bytes(0));
      cache.start();
      leader.start();
      check("one leads", leader.await(60, TimeUnit.SECONDS));
      standby.start();
      check("one gets the lock", new InterProcessMutex(one, "/orders/held").acquire(60, TimeUnit.SECONDS));
      List<CuratorFramework> instances = List.of(one, other);
      int orders = 0;
      BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
      for (String phase; (phase = input.readLine()) != null; ) {
        List<Double> times = new ArrayList<>();
        for (long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(Long.parseLong(args[1])); System.nanoTime() < end; orders++) {
          long start = System.nanoTime();
          number(instances.get(orders % 2));
          times.add((System.nanoTime() - start) / 1e6);
          Thread.sleep(10);
        }
        byte[] last = bytes(orders);
        for (int i = 0; !cache.get("/orders/last").map(node -> Arrays.equals(node.getData(), last)).orElse(false); i++) {
          check("the cache has the last number", i < 6000);
          Thread.sleep(10);
        }
        check("the connections have lasted, but one was " + trouble.get(), trouble.get() == null);
        check("one still leads", leader.hasLeadership() && !standby.hasLeadership() && standby.getLeader().getId().equals("one"));
        check("one still has the lock", !new InterProcessMutex(other, "/orders/held").acquire(100, TimeUnit.MILLISECONDS));
        refused(() -> one.getData().forPath("/jobs/done"));
        refused(() -> one.getChildren().forPath("/jobs"));
        refused(() -> one.create().forPath("/jobs/from-orders"));
        Collections.sort(times);
        System.out.printf("Curator, %s: %d times lock, read, write and unlock; median %.1f ms, p99 %.1f ms%n",
            phase, times.size(), times.get(times.size() / 2), times.get(times.size() * 99 / 100));
      }
    }
  }

  static void number(CuratorFramework client) throws Exception {
    InterProcessMutex lock = new InterProcessMutex(client, "/orders/lock");
    check("the lock is free", lock.acquire(60, TimeUnit.SECONDS));
    int last = Integer.parseInt(new String(client.getData().forPath("/orders/last"), UTF_8));
    client.setData().forPath("/orders/last", bytes(last + 1));
    lock.release();
  }

  static CuratorFramework client(String servers) {
    CuratorFramework client = CuratorFrameworkFactory.builder().connectString(servers)
        .authorization("digest", ("orders:" + System.getenv("PASSWORD")).getBytes(UTF_8))
        .sessionTimeoutMs(10_000).connectionTimeoutMs(10_000).retryPolicy(new RetryOneTime(100)).build();
    client.getConnectionStateListenable().addListener((c, state) -> {
      if (!state.isConnected()) {
        trouble.set(state);
      }
    });
    client.start();
    return client;
  }

  static void refused(Callable<?> request) throws Exception {
    try {
      request.call();
    } catch (KeeperException.NoAuthException expected) {
      return;
    }
    check("the space /jobs is closed", false);
  }

  static byte[] bytes(int number) {
    return Integer.toString(number).getBytes(UTF_8);
  }

  static void check(String what, boolean holds) {
    if (!holds) {
      throw new AssertionError("FAILED: " + what);
    }
  }
}
