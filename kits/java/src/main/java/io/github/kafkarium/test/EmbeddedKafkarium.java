package io.github.kafkarium.test;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Starts a cluster for the application context of a Spring test, in place of spring-kafka's {@code @EmbeddedKafka}.
 *
 * <p>The cluster and its topics exist before the first bean does. The properties {@code spring.kafka.bootstrap-servers} and
 * {@code spring.embedded.kafka.brokers} have its bootstrap servers, and {@code @Autowired Cluster} is the cluster. Test classes
 * that share a context share the cluster, which ends after the context's other beans. Texts may have placeholders:
 * {@code "${shop.topic}"}.
 */
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@Documented
@Inherited
public @interface EmbeddedKafkarium {
    /** The number of brokers, 1 to 9. */
    int count() default 3;

    /** The topics to create. Each partition has a replica on every broker, up to three. */
    String[] topics() default {};

    /** The number of partitions of each of {@link #topics}, and the brokers' {@code num.partitions}. */
    int partitions() default 2;

    /** Settings of all brokers: {@code "min.insync.replicas=2"}. */
    String[] brokerProperties() default {};

    /** Another property for the bootstrap servers. */
    String bootstrapServersProperty() default "spring.kafka.bootstrap-servers";

    /** Starts a schema registry too, and sets {@code spring.kafka.properties.schema.registry.url}. */
    boolean schemaRegistry() default false;

    /** Other options of {@code kafkarium serve}: {@code "--durability=process"}. */
    String[] options() default {};
}
