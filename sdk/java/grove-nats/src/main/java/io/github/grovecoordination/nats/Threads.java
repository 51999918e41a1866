package io.github.grovecoordination.nats;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The threads of all connections. They end when they are idle, and never keep a program from ending. */
final class Threads {
  static final ExecutorService POOL = Executors.newCachedThreadPool(Threads::create);
  static final ScheduledThreadPoolExecutor TIMER = new ScheduledThreadPoolExecutor(1, Threads::create);

  static {
    TIMER.setKeepAliveTime(1, TimeUnit.MINUTES);
    TIMER.allowCoreThreadTimeOut(true);
    TIMER.setRemoveOnCancelPolicy(true);
  }

  private Threads() {}

  static Thread create(Runnable task) {
    Thread thread = new Thread(task, "grove-nats");
    thread.setDaemon(true);
    return thread;
  }

  /** Returns an executor that runs its tasks in order, and needs no shutdown. */
  static ExecutorService serial() {
    return new ThreadPoolExecutor(0, 1, 1, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), Threads::create);
  }

  /** Runs a last step even if the thread is interrupted, and keeps the thread's interrupt. jnats would drop its messages. */
  static void despiteInterrupt(Step step) {
    boolean interrupted = Thread.interrupted();
    try {
      step.run();
    } catch (InterruptedException e) {
      interrupted = true;
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  interface Step {
    void run() throws InterruptedException;
  }
}
