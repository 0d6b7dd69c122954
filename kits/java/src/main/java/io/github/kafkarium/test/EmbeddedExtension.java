package io.github.kafkarium.test;

import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.Store;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.TestInstanceFactoryContext;
import org.junit.jupiter.api.extension.TestInstancePreConstructCallback;
import org.junit.platform.commons.support.AnnotationSupport;

/** What {@link EmbeddedKafkarium} does without Spring's runner: one cluster for the annotated class and its nested classes. */
final class EmbeddedExtension implements TestInstancePreConstructCallback, BeforeAllCallback, ParameterResolver, AfterEachCallback {
    private static final Namespace NAMESPACE = Namespace.create(EmbeddedExtension.class);
    private static final String SPRING_RUNNER = "org.springframework.test.context.junit.jupiter.SpringExtension";

    /** A cluster in a store, which closes it. */
    private record Stored(EmbeddedCluster embedded) implements Store.CloseableResource, AutoCloseable {
        @Override
        public void close() {
            embedded.close();
        }
    }

    /** With one instance for all tests, its fields read the system properties before {@link #beforeAll}. */
    @Override
    public void preConstructTestInstance(TestInstanceFactoryContext factory, ExtensionContext context) {
        embedded(context);
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        embedded(context);
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        Class<?> type = parameter.getParameter().getType();
        return (type == Cluster.class || type.getName().equals(EmbeddedCluster.BROKER_INTERFACE)) && embedded(context).isPresent();
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        EmbeddedCluster embedded = embedded(context).orElseThrow();
        return parameter.getParameter().getType() == Cluster.class ? embedded.cluster() : embedded.broker().orElseThrow();
    }

    @Override
    public void afterEach(ExtensionContext context) {
        context.getExecutionException().ifPresent(error ->
            embedded(context).ifPresent(embedded -> embedded.cluster().addReport(error, context.getRequiredTestMethod().getName())));
    }

    /** The cluster of a test or class, which the first call starts. Empty: {@link SpringSupport} starts it. */
    private static Optional<EmbeddedCluster> embedded(ExtensionContext context) {
        var classes = Stream.iterate(context, one -> one != null, one -> one.getParent().orElse(null))
            .filter(one -> one.getElement().orElse(null) instanceof Class)
            .toList();
        if (classes.stream().anyMatch(one -> usesSpringRunner(one.getRequiredTestClass()))) {
            return Optional.empty();
        }
        return classes.stream().flatMap(one -> annotatedCluster(one).stream()).findFirst();
    }

    private static Optional<EmbeddedCluster> annotatedCluster(ExtensionContext context) {
        Class<?> test = context.getRequiredTestClass();
        return AnnotationSupport.findAnnotation(test, EmbeddedKafkarium.class).map(annotation -> context.getStore(NAMESPACE)
            .getOrComputeIfAbsent(
                test,
                any -> new Stored(new EmbeddedCluster(annotation, UnaryOperator.identity(), location -> open(test, location))),
                Stored.class)
            .embedded());
    }

    private static boolean usesSpringRunner(Class<?> test) {
        return AnnotationSupport.findRepeatableAnnotations(test, ExtendWith.class).stream()
            .flatMap(extensions -> Stream.of(extensions.value()))
            .flatMap(extension -> Stream.<Class<?>>iterate(extension, type -> type != null, Class::getSuperclass))
            .anyMatch(type -> type.getName().equals(SPRING_RUNNER));
    }

    /** Opens {@code file:PATH}, or a resource of the class path, with or without {@code classpath:}. */
    private static InputStream open(Class<?> test, String location) throws IOException {
        if (location.startsWith("file:")) {
            return Files.newInputStream(Path.of(location.substring("file:".length())));
        }
        InputStream resource = test.getClassLoader().getResourceAsStream(location.replaceFirst("^(classpath:)?/?", ""));
        return Optional.ofNullable(resource).orElseThrow(() -> new FileNotFoundException(location));
    }
}
