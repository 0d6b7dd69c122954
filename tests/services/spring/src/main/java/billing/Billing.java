package billing;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Profile;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.util.backoff.FixedBackOff;

/** A service for {@code kafkarium check}, with Spring Kafka. Its argument is {@code defaults}, {@code awaits} or {@code corrected}. */
@SpringBootApplication(proxyBeanMethods = false)
public class Billing {
    private static String variant;
    private final KafkaTemplate<String, String> template;

    Billing(KafkaTemplate<String, String> template) {
        this.template = template;
    }

    /** Runs until it gets a signal. */
    public static void main(String[] arguments) {
        variant = arguments[0];
        System.setProperty("spring.profiles.active", variant);
        System.setProperty("spring.kafka.bootstrap-servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        if (variant.equals("corrected")) {
            System.setProperty("spring.kafka.consumer.auto-offset-reset", "earliest");
        }
        SpringApplication.run(Billing.class);
    }

    @Bean
    @Profile("corrected")
    static DefaultErrorHandler errorHandler() {
        return new DefaultErrorHandler(new FixedBackOff(200, FixedBackOff.UNLIMITED_ATTEMPTS));
    }

    @KafkaListener(topics = "orders", groupId = "billing")
    void bill(ConsumerRecord<String, String> order) {
        var sent = template.send("invoices", order.key(), order.value());
        if (!variant.equals("defaults")) {
            sent.join();
        }
    }
}
