import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/** A service for {@code kafkarium check}, with Kafka Streams: writes an invoice for each order. Its argument names a variant. */
public final class StreamsBilling {
    private StreamsBilling() {}

    /** Runs until it gets a signal. */
    public static void main(String[] arguments) throws InterruptedException {
        String variant = arguments[0];
        var settings = new HashMap<String, Object>(Map.of(
            "application.id", "billing",
            "bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"),
            "state.dir", System.getenv("KAFKARIUM_CHECK_DIR") + "/" + System.getenv("KAFKARIUM_INSTANCE"),
            "default.key.serde", Serdes.StringSerde.class,
            "default.value.serde", Serdes.StringSerde.class));
        if (variant.equals("transactions")) {
            settings.put("processing.guarantee", "exactly_once_v2");
        }
        var builder = new StreamsBuilder();
        builder.stream("orders").to("invoices");
        var streams = new KafkaStreams(builder.build(), new StreamsConfig(settings));
        if (!variant.equals("gives-up")) {
            streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
        }
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
        new CountDownLatch(1).await();
    }
}
