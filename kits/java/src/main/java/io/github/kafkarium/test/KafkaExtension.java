package io.github.kafkarium.test;

import java.lang.reflect.Constructor;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.TestInstance.Lifecycle;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.Store;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.TestInstancePreDestroyCallback;
import org.junit.platform.commons.support.AnnotationSupport;

/** What {@link WithKafka} does. Clusters are kept in JUnit's stores, which end them. */
final class KafkaExtension implements ParameterResolver, BeforeEachCallback, AfterEachCallback, TestInstancePreDestroyCallback {
    private static final Namespace NAMESPACE = Namespace.create(KafkaExtension.class);

    /** A store also finds the values of its parents, so the key says who shares the cluster. */
    private record Key(WithKafka.Per per, List<String> options) {}

    /** The key of a cluster that a constructor got on a thread. Constructors run before their test has a store. */
    private record PendingKey(Key key, Thread thread) {}

    /** A cluster in a store. */
    private record Stored(Cluster cluster) implements Store.CloseableResource, AutoCloseable {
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
        Key key = key(context);
        Store store = owner(context, key.per()).getStore(NAMESPACE);
        boolean isForOneTest = key.per() == WithKafka.Per.TEST
            && parameter.getDeclaringExecutable() instanceof Constructor
            && context.getTestInstanceLifecycle().orElse(Lifecycle.PER_METHOD) == Lifecycle.PER_METHOD;
        if (isForOneTest && store.get(key) == null) {
            return getOrStart(context.getRoot().getStore(NAMESPACE), new PendingKey(key, Thread.currentThread()), key);
        }
        return getOrStart(store, key, key);
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        takePending(context).ifPresent(stored -> context.getStore(NAMESPACE).put(key(context), stored));
    }

    @Override
    public void afterEach(ExtensionContext context) {
        Stored stored = context.getStore(NAMESPACE).get(key(context), Stored.class);
        if (stored != null) {
            String test = context.getRequiredTestMethod().getName();
            context.getExecutionException().ifPresent(error -> stored.cluster().addReport(error, test));
        }
    }

    /** A disabled test has an instance too. */
    @Override
    public void preDestroyTestInstance(ExtensionContext context) {
        takePending(context).ifPresent(Stored::close);
    }

    private static Cluster getOrStart(Store store, Object storeKey, Key key) {
        String[] options = key.options().toArray(String[]::new);
        return store.getOrComputeIfAbsent(storeKey, any -> new Stored(Cluster.start(options)), Stored.class).cluster();
    }

    private static Optional<Stored> takePending(ExtensionContext context) {
        var pending = new PendingKey(key(context), Thread.currentThread());
        return Optional.ofNullable(context.getRoot().getStore(NAMESPACE).remove(pending, Stored.class));
    }

    private static Key key(ExtensionContext context) {
        for (Class<?> type = context.getRequiredTestClass(); type != null; type = type.getEnclosingClass()) {
            var found = AnnotationSupport.findAnnotation(type, WithKafka.class);
            if (found.isPresent()) {
                return new Key(found.get().per(), List.of(found.get().value()));
            }
        }
        throw new IllegalStateException("the extension comes with @WithKafka");
    }

    /** The context with whose end the cluster ends. */
    private static ExtensionContext owner(ExtensionContext context, WithKafka.Per per) {
        ExtensionContext owner = per == WithKafka.Per.SESSION ? context.getRoot() : context;
        while (per == WithKafka.Per.CLASS && owner.getTestMethod().isPresent()) {
            owner = owner.getParent().orElseThrow();
        }
        return owner;
    }
}
