package billing;

import jakarta.enterprise.context.ApplicationScoped;
import org.eclipse.microprofile.reactive.messaging.Incoming;
import org.eclipse.microprofile.reactive.messaging.Outgoing;

/** A service for {@code kafkarium check}, with Quarkus. Its profile is {@code defaults} or {@code corrected}. */
@ApplicationScoped
public class Billing {
    @Incoming("orders")
    @Outgoing("invoices")
    String bill(String order) {
        return order;
    }
}
