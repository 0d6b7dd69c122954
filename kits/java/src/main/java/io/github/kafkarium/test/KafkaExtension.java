package io.github.kafkarium.test;

import java.util.List;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.Store;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.platform.commons.support.AnnotationSupport;

/** What {@link WithKafka} does. Clusters are kept in JUnit's stores, which end them. */
final class KafkaExtension implements ParameterResolver, AfterEachCallback {
    private static final Namespace NAMESPACE = Namespace.create(KafkaExtension.class);

    /** A cluster in a store. */
    private record Held(Cluster cluster) implements Store.CloseableResource {
        @Override
        public void close() {
            cluster.close();
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == Cluster.class;
    }

    @Override
    public Cluster resolveParameter(ParameterContext parameter, ExtensionContext context) {
        WithKafka wanted = wanted(context);
        Store store = place(context, wanted.per()).getStore(NAMESPACE);
        Object key = List.of(wanted.value());
        return store.getOrComputeIfAbsent(key, any -> new Held(Cluster.start(wanted.value())), Held.class).cluster();
    }

    @Override
    public void afterEach(ExtensionContext context) {
        Held held = context.getStore(NAMESPACE).get(List.of(wanted(context).value()), Held.class);
        if (held != null) {
            String test = context.getRequiredTestMethod().getName();
            context.getExecutionException().ifPresent(error -> held.cluster().addReport(error, test));
        }
    }

    private static WithKafka wanted(ExtensionContext context) {
        for (Class<?> type = context.getRequiredTestClass(); type != null; type = type.getEnclosingClass()) {
            var found = AnnotationSupport.findAnnotation(type, WithKafka.class);
            if (found.isPresent()) {
                return found.get();
            }
        }
        throw new IllegalStateException("the extension comes with @WithKafka");
    }

    /** The context with whose end the cluster ends. */
    private static ExtensionContext place(ExtensionContext context, WithKafka.Per per) {
        ExtensionContext place = per == WithKafka.Per.SESSION ? context.getRoot() : context;
        while (per == WithKafka.Per.CLASS && place.getTestMethod().isPresent()) {
            place = place.getParent().orElseThrow();
        }
        return place;
    }
}
