import java.util.Scanner;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.PulsarClientException;
import org.apache.pulsar.client.api.Schema;

/** A client of Pulsar. "write" fills topics without end, and "read" prints the message of each topic whose number it reads. */
public class Topics {
    public static void main(String[] args) throws Exception {
        try (PulsarClient client = PulsarClient.builder().serviceUrl("pulsar://127.0.0.1:6650").build()) {
            if (args[0].equals("write")) {
                write(client);
            } else {
                read(client);
            }
        }
    }

    static void write(PulsarClient client) throws InterruptedException {
        for (int number = 1; ; number++) {
            try (Producer<String> producer = client.newProducer(Schema.STRING).topic("t" + number).create()) {
                subscribe(client, number).close();
                producer.send("" + number);
                System.out.println(number);
            } catch (PulsarClientException e) {
                System.err.println(number + ": " + e);
            }
            Thread.sleep(500);
        }
    }

    static void read(PulsarClient client) throws PulsarClientException {
        for (Scanner numbers = new Scanner(System.in); numbers.hasNextInt(); ) {
            try (Consumer<String> consumer = subscribe(client, numbers.nextInt())) {
                Message<String> message = consumer.receive(30, TimeUnit.SECONDS);
                if (message == null) {
                    throw new IllegalStateException(consumer.getTopic() + " has no message");
                }
                System.out.println(message.getValue());
            }
        }
    }

    // A new subscription begins after the last message, so only one that Pulsar has remembered gets the message.
    static Consumer<String> subscribe(PulsarClient client, int number) throws PulsarClientException {
        return client.newConsumer(Schema.STRING).topic("t" + number).subscriptionName("s").subscribe();
    }
}
