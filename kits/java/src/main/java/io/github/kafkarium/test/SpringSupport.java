package io.github.kafkarium.test;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.springframework.beans.factory.support.DefaultSingletonBeanRegistry;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.test.context.TestExecutionListener;

/**
 * What {@link EmbeddedKafkarium} does with Spring's runner. Spring finds this class in {@code META-INF/spring.factories}. No other
 * class names it, so the kit works without Spring.
 */
final class SpringSupport implements ContextCustomizerFactory, TestExecutionListener {
    private static final String CLUSTER_BEAN = "embeddedKafkarium";
    /** The name that {@code @EmbeddedKafka} gives its broker. */
    private static final String BROKER_BEAN = "embeddedKafka";
    private static final String OWNER_BEAN = EmbeddedCluster.class.getName();

    @Override
    public ContextCustomizer createContextCustomizer(Class<?> test, List<ContextConfigurationAttributes> attributes) {
        var annotation = TestContextAnnotationUtils.findMergedAnnotation(test, EmbeddedKafkarium.class);
        return annotation == null ? null : new Customizer(annotation);
    }

    /** The context of an earlier class may be reused. */
    @Override
    public void beforeTestClass(TestContext test) {
        embedded(test).ifPresent(EmbeddedCluster::setSystemProperties);
    }

    @Override
    public void afterTestMethod(TestContext test) {
        Throwable failure = test.getTestException();
        if (failure != null) {
            embedded(test).ifPresent(embedded -> embedded.cluster().addReport(failure, test.getTestMethod().getName()));
        }
    }

    @Override
    public void afterTestClass(TestContext test) {
        embedded(test).ifPresent(EmbeddedCluster::restoreSystemProperties);
    }

    private static Optional<EmbeddedCluster> embedded(TestContext test) {
        boolean isRunning = test.hasApplicationContext() && test.getApplicationContext().containsBean(OWNER_BEAN);
        return isRunning ? Optional.of(test.getApplicationContext().getBean(OWNER_BEAN, EmbeddedCluster.class)) : Optional.empty();
    }

    /** A record, because Spring reuses a context for tests whose customizers are equal. */
    private record Customizer(EmbeddedKafkarium annotation) implements ContextCustomizer {
        @Override
        public void customizeContext(ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
            var environment = context.getEnvironment();
            var embedded = new EmbeddedCluster(
                annotation, environment::resolveRequiredPlaceholders, location -> context.getResource(location).getInputStream());
            var beans = (DefaultSingletonBeanRegistry) context.getBeanFactory();
            beans.registerSingleton(OWNER_BEAN, embedded);
            beans.registerSingleton(CLUSTER_BEAN, embedded.cluster());
            embedded.broker().ifPresent(broker -> beans.registerSingleton(BROKER_BEAN, broker));
            // Spring destroys beans in reverse order, so clients close while the brokers run.
            beans.registerDisposableBean(OWNER_BEAN, embedded::close);
            environment.getPropertySources().addFirst(new MapPropertySource(CLUSTER_BEAN, Map.copyOf(embedded.properties())));
        }
    }
}
