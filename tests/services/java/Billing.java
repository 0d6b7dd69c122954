import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.StreamSupport;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A service for {@code kafkarium check}, with the Java client: writes an invoice for each order. Its argument names a variant. */
public final class Billing {
    private final String variant;
    private final KafkaProducer<String, String> producer;
    private final KafkaConsumer<String, String> consumer;
    private final BlockingQueue<ConsumerRecord<String, String>> queue = new LinkedBlockingQueue<>();

    private Billing(String variant) {
        this.variant = variant;
        String bootstrap = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
        var producing = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap));
        if (isTransactional()) {
            producing.put("transactional.id", "billing-" + ProcessHandle.current().pid());
        }
        if (variant.equals("reorders")) {
            producing.put("enable.idempotence", false);
        }
        producer = new KafkaProducer<>(producing, new StringSerializer(), new StringSerializer());
        Map<String, Object> consuming = Map.of(
            "bootstrap.servers", bootstrap,
            "group.id", "billing",
            "auto.offset.reset", "earliest",
            "enable.auto.commit", !isTransactional(),
            "isolation.level", variant.equals("read-uncommitted") ? "read_uncommitted" : "read_committed");
        consumer = new KafkaConsumer<>(consuming, new StringDeserializer(), new StringDeserializer());
    }

    /** Runs until an error ends the process. */
    public static void main(String[] arguments) throws InterruptedException, ExecutionException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        new Billing(arguments[0]).run();
    }

    private boolean isTransactional() {
        return List.of("transactions", "offsets-outside", "unfenced", "read-uncommitted").contains(variant);
    }

    private Future<RecordMetadata> send(ConsumerRecord<String, String> order) {
        return producer.send(new ProducerRecord<>("invoices", order.key(), order.value()));
    }

    private void run() throws InterruptedException, ExecutionException {
        if (isTransactional()) {
            producer.initTransactions();
        }
        new Thread(this::workOnQueue).start();
        consumer.subscribe(List.of("orders"));
        while (true) {
            ConsumerRecords<String, String> orders = consumer.poll(Duration.ofMillis(200));
            if (variant.equals("queue")) {
                orders.forEach(queue::add);
            } else if (variant.equals("reorders")) {
                orders.forEach(this::send);
            } else if (!isTransactional()) {
                // The next poll commits them.
                for (var sent : StreamSupport.stream(orders.spliterator(), false).map(this::send).toList()) {
                    sent.get();
                }
            } else if (!orders.isEmpty()) {
                writeTransaction(orders);
            }
        }
    }

    @SuppressWarnings("removal") // Metadata without a member is the bug of one variant.
    private void writeTransaction(ConsumerRecords<String, String> orders) {
        producer.beginTransaction();
        orders.forEach(this::send);
        if (variant.equals("offsets-outside")) {
            producer.commitTransaction();
            consumer.commitSync();
        } else {
            var group = variant.equals("unfenced") ? new ConsumerGroupMetadata("billing") : consumer.groupMetadata();
            producer.sendOffsetsToTransaction(orders.nextOffsets(), group);
            producer.commitTransaction();
        }
    }

    private void workOnQueue() {
        try {
            while (true) {
                send(queue.take()).get();
            }
        } catch (InterruptedException | ExecutionException error) {
            throw new IllegalStateException(error);
        }
    }
}
