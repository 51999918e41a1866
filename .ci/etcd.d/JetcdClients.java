import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KeyValue;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;

/**
 * Runs clients of jetcd for the judge move-logins, which describes their jobs. It exits at the first one that fails. The
 * arguments are ADDRESS TTL STOPFILE USER...
 */
public record JetcdClients(Client client, String user, long ttl, Path stopFile) {
    private static final Semaphore started = new Semaphore(0);

    public static void main(String[] args) throws InterruptedException {
        var threads = new ArrayList<Thread>();
        for (String user : List.of(args).subList(3, args.length)) {
            Client client = Client.builder().endpoints("http://" + args[0]).user(bytes(user)).password(bytes("pass-" + user)).build();
            var thread = new Thread(new JetcdClients(client, user, Long.parseLong(args[1]), Path.of(args[2]))::run);
            threads.add(thread);
            thread.start();
            started.acquire();
        }
        for (Thread thread : threads) {
            thread.join();
        }
        System.exit(0);
    }

    private static ByteSequence bytes(String text) {
        return ByteSequence.from(text, UTF_8);
    }

    private void run() {
        try {
            switch (user.split("-")[0]) {
                case "holder" -> hold();
                case "watcher" -> watch();
                default -> write();
            }
            System.out.println("done " + user);
        } catch (InterruptedException | ExecutionException | RuntimeException e) {
            fail(e);
        }
    }

    private void ready() {
        System.out.println("ready " + user);
        started.release();
    }

    private void log(Object what) {
        System.out.println(LocalTime.now() + " " + user + " " + what);
    }

    private void fail(Object why) {
        log(why);
        Runtime.getRuntime().halt(1);
    }

    /** Waits for a second, and reports whether the client shall go on. */
    private boolean pause() throws InterruptedException {
        Thread.sleep(1000);
        return !Files.exists(stopFile);
    }

    private void hold() throws InterruptedException, ExecutionException {
        long lease = client.getLeaseClient().grant(ttl).get().getID();
        client.getLeaseClient().keepAlive(lease,
            Observers.<LeaseKeepAliveResponse>builder().onError(this::log).onCompleted(() -> fail("has lost its lease")).build());
        ByteSequence key = client.getLockClient().lock(bytes("/app/locks/" + user), lease).get().getKey();
        ready();
        while (pause()) {
            // any request would make jetcd log in again
        }
        client.getLockClient().unlock(key).get();
    }

    private void watch() throws InterruptedException {
        var keys = new LinkedBlockingQueue<KeyValue>();
        client.getWatchClient().watch(bytes("/app/"), WatchOption.builder().isPrefix(true).withRevision(2).build(),
            Watch.listener(response -> response.getEvents().forEach(e -> keys.add(e.getKeyValue())), this::log, () -> fail("was closed")));
        for (long next = 2; ; next++) {
            KeyValue key = keys.take();
            if (key.getModRevision() != next) {
                fail("got revision " + key.getModRevision() + " in place of " + next);
            } else if (key.getKey().equals(bytes("/app/begin"))) {
                ready();
            } else if (key.getKey().equals(bytes("/app/end"))) {
                return;
            }
        }
    }

    private void write() throws InterruptedException, ExecutionException {
        String prefix = "/app/keys/" + user + "/";
        long written = 0;
        ready();
        for (boolean failed = false; pause() || failed; ) {
            try {
                client.getKVClient().put(bytes(prefix + written), ByteSequence.EMPTY).get();
                failed = false;
                written++;
            } catch (ExecutionException e) {
                failed = true;
                log(e.getCause());
            }
        }
        long found = client.getKVClient().get(bytes(prefix), GetOption.builder().isPrefix(true).withCountOnly(true).build()).get().getCount();
        if (found != written) {
            fail("finds " + found + " of " + written + " keys");
        }
    }
}
