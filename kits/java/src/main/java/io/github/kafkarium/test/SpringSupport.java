package io.github.kafkarium.test;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.springframework.beans.factory.support.DefaultSingletonBeanRegistry;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.Environment;
import org.springframework.core.env.MapPropertySource;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.test.context.TestExecutionListener;

/**
 * What {@link EmbeddedKafkarium} does. Spring finds this class in {@code META-INF/spring.factories}. No other class names it or
 * Spring, so the kit works without Spring.
 */
final class SpringSupport implements ContextCustomizerFactory, TestExecutionListener {
    private static final String BEAN_NAME = "embeddedKafkarium";

    @Override
    public ContextCustomizer createContextCustomizer(Class<?> test, List<ContextConfigurationAttributes> attributes) {
        var annotation = TestContextAnnotationUtils.findMergedAnnotation(test, EmbeddedKafkarium.class);
        return annotation == null ? null : new Customizer(annotation);
    }

    @Override
    public void afterTestMethod(TestContext test) {
        Throwable failure = test.getTestException();
        if (failure != null && test.hasApplicationContext() && test.getApplicationContext().containsBean(BEAN_NAME)) {
            test.getApplicationContext().getBean(BEAN_NAME, Cluster.class).addReport(failure, test.getTestMethod().getName());
        }
    }

    /** A record, because Spring reuses a context for tests whose customizers are equal. */
    private record Customizer(EmbeddedKafkarium annotation) implements ContextCustomizer {
        @Override
        public void customizeContext(ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
            Cluster cluster = start(context.getEnvironment());
            var beans = (DefaultSingletonBeanRegistry) context.getBeanFactory();
            beans.registerSingleton(BEAN_NAME, cluster);
            // Spring destroys beans in reverse order, so clients close while the brokers run.
            beans.registerDisposableBean(BEAN_NAME, cluster::close);
            context.getEnvironment().getPropertySources().addFirst(new MapPropertySource(BEAN_NAME, properties(cluster)));
        }

        private Cluster start(Environment environment) {
            var options = new ArrayList<>(List.of("--brokers=" + annotation.count(), "--set=num.partitions=" + annotation.partitions()));
            Stream.of(annotation.brokerProperties()).forEach(setting -> options.add("--set=" + setting));
            if (annotation.schemaRegistry()) {
                options.add("--schema-registry=0");
            }
            options.addAll(List.of(annotation.options()));
            var topics = Stream.of(annotation.topics()).map(environment::resolveRequiredPlaceholders).distinct().toList();
            var cluster = Cluster.start(options.stream().map(environment::resolveRequiredPlaceholders).toArray(String[]::new));
            try {
                topics.forEach(topic -> cluster.topic(topic, annotation.partitions()));
            } catch (KafkariumException error) {
                cluster.close();
                throw error;
            }
            return cluster;
        }

        private Map<String, Object> properties(Cluster cluster) {
            var properties = new HashMap<String, Object>();
            Stream.of("spring.kafka.bootstrap-servers", "spring.embedded.kafka.brokers", annotation.bootstrapServersProperty())
                .forEach(name -> properties.put(name, cluster.bootstrap()));
            if (annotation.schemaRegistry()) {
                properties.put("spring.kafka.properties.schema.registry.url", cluster.schemaRegistry());
            }
            return properties;
        }
    }
}
