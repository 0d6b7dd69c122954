package orders;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Billing: reads orders, and answers each with one invoice. Invoices and how far it has read are written in one transaction. */
public final class Billing {
    private static final int PRICE = 3;

    /** Each instance that runs needs a name of its own, and keeps it when it is started again. */
    private static final String INSTANCE = System.getenv().getOrDefault("INSTANCE", "billing-1");

    private Billing() {}

    /** Runs until killed: there is nothing to put in order at the end. */
    public static void main(String[] arguments) {
        while (true) {
            try {
                work();
            } catch (KafkaException error) {
                // Whatever it was: what is not committed has not happened, and a new start goes on from what is.
                System.err.println("billing begins anew: " + error);
            }
        }
    }

    private static void work() {
        try (var producer = new KafkaProducer<>(producerSettings(), new StringSerializer(), new StringSerializer());
            var consumer = new KafkaConsumer<>(consumerSettings(), new StringDeserializer(), new StringDeserializer())) {
            // Ends what a killed predecessor has left open.
            producer.initTransactions();
            consumer.subscribe(List.of("orders"));
            while (true) {
                ConsumerRecords<String, String> orders = consumer.poll(Duration.ofSeconds(1));
                if (orders.isEmpty()) {
                    continue;
                }
                producer.beginTransaction();
                for (ConsumerRecord<String, String> order : orders) {
                    producer.send(new ProducerRecord<>("invoices", order.key(), invoice(order.value())));
                }
                // With the group's metadata, a process whose partitions have gone to another one cannot commit.
                producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction();
            }
        }
    }

    private static Map<String, Object> producerSettings() {
        return Map.of(
            ProducerConfig.BOOTSTRAP_SERVERS_CONFIG, Shop.BOOTSTRAP,
            // Who begins with the same name shuts out the one before: of two there is one that can commit.
            ProducerConfig.TRANSACTIONAL_ID_CONFIG, INSTANCE);
    }

    private static Map<String, Object> consumerSettings() {
        return Map.of(
            ConsumerConfig.BOOTSTRAP_SERVERS_CONFIG, Shop.BOOTSTRAP,
            ConsumerConfig.GROUP_ID_CONFIG, "billing",
            // Takes the place of a killed predecessor at once. Without a name its partitions wait for the end of its session.
            ConsumerConfig.GROUP_INSTANCE_ID_CONFIG, INSTANCE,
            // Offsets are committed by the transaction, and by nobody else.
            ConsumerConfig.ENABLE_AUTO_COMMIT_CONFIG, false,
            // An order of an aborted transaction gets no invoice.
            ConsumerConfig.ISOLATION_LEVEL_CONFIG, "read_committed",
            // A group that is new begins with the first order there is, and not with the next one.
            ConsumerConfig.AUTO_OFFSET_RESET_CONFIG, "earliest");
    }

    /** The invoice for an order such as {@code 2 coffee}. */
    private static String invoice(String order) {
        int quantity = Integer.parseInt(order.substring(0, order.indexOf(' ')));
        return "%s: %d euros".formatted(order, quantity * PRICE);
    }
}
