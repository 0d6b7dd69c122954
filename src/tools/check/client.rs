//! Recognises the library or framework of a service, by its requests, its command and its output.

/// A client library, or a framework on one. A later variant is the more specific one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::EnumCount)]
pub enum ClientLibrary {
    Librdkafka,
    Java,
    FranzGo,
    Sarama,
    KafkaGo,
    KafkaJs,
    KafkaPython,
    Aiokafka,
    Spring,
    Quarkus,
    Streams,
    NestJs,
    Quix,
    FastStream,
    Faust,
}

impl ClientLibrary {
    /// Each with its name for `--client`, and its name in a report.
    pub const ALL: [(ClientLibrary, &'static str, &'static str);
        <ClientLibrary as strum::EnumCount>::COUNT] = [
        (ClientLibrary::Librdkafka, "librdkafka", "librdkafka"),
        (ClientLibrary::Java, "java", "the Java client"),
        (ClientLibrary::FranzGo, "franz-go", "franz-go"),
        (ClientLibrary::Sarama, "sarama", "Sarama"),
        (ClientLibrary::KafkaGo, "kafka-go", "kafka-go"),
        (ClientLibrary::KafkaJs, "kafkajs", "KafkaJS"),
        (ClientLibrary::KafkaPython, "kafka-python", "kafka-python"),
        (ClientLibrary::Aiokafka, "aiokafka", "aiokafka"),
        (ClientLibrary::Spring, "spring", "Spring Kafka"),
        (ClientLibrary::Quarkus, "quarkus", "Quarkus"),
        (ClientLibrary::Streams, "streams", "Kafka Streams"),
        (ClientLibrary::NestJs, "nestjs", "NestJS"),
        (ClientLibrary::Quix, "quix", "Quix Streams"),
        (ClientLibrary::FastStream, "faststream", "FastStream"),
        (ClientLibrary::Faust, "faust", "Faust"),
    ];

    pub(crate) fn name(self) -> &'static str {
        ClientLibrary::ALL[self as usize].2
    }

    /// From the name in ApiVersions.
    pub(crate) fn from_software(name: &str) -> Option<ClientLibrary> {
        Some(match name {
            "apache-kafka-java" => ClientLibrary::Java,
            "kgo" => ClientLibrary::FranzGo,
            "sarama" => ClientLibrary::Sarama,
            "kafka-python" => ClientLibrary::KafkaPython,
            "aiokafka" => ClientLibrary::Aiokafka,
            _ if name.contains("rdkafka") || name.starts_with("confluent-kafka") => {
                ClientLibrary::Librdkafka
            }
            _ => return None,
        })
    }

    /// From the name of an assignor in JoinGroup.
    pub(crate) fn from_assignor(name: &str) -> Option<ClientLibrary> {
        match name {
            "stream" => Some(ClientLibrary::Streams),
            "RoundRobinAssigner" => Some(ClientLibrary::KafkaJs),
            "faust" => Some(ClientLibrary::Faust),
            _ => None,
        }
    }

    /// From a default client id.
    pub(crate) fn from_client_id(id: &str) -> Option<ClientLibrary> {
        let prefixes = [
            ("kafkajs", ClientLibrary::KafkaJs),
            ("sarama", ClientLibrary::Sarama),
            ("aiokafka-", ClientLibrary::Aiokafka),
            ("nestjs-", ClientLibrary::NestJs),
            ("faststream-", ClientLibrary::FastStream),
            ("faust-", ClientLibrary::Faust),
        ];
        let by_prefix = prefixes
            .into_iter()
            .find(|(prefix, _)| id.starts_with(prefix))
            .map(|(_, library)| library);
        by_prefix.or(id.contains("segmentio/kafka-go").then_some(ClientLibrary::KafkaGo))
    }

    /// From the program or an argument.
    pub(crate) fn from_command(word: &str) -> Option<ClientLibrary> {
        let names = [
            ("spring-boot", ClientLibrary::Spring),
            ("spring-kafka", ClientLibrary::Spring),
            ("-spring.", ClientLibrary::Spring),
            ("-Dspring.", ClientLibrary::Spring),
            ("quarkus", ClientLibrary::Quarkus),
        ];
        names.into_iter().find(|(name, _)| word.contains(name)).map(|(_, library)| library)
    }

    /// From a line that a framework prints at its start.
    pub(crate) fn from_output(line: &str) -> Option<ClientLibrary> {
        let banners = [
            (":: Spring Boot ::", ClientLibrary::Spring),
            ("KafkaMessageListenerContainer", ClientLibrary::Spring),
            ("powered by Quarkus", ClientLibrary::Quarkus),
            ("[quixstreams]", ClientLibrary::Quix),
            ("[NestFactory]", ClientLibrary::NestJs),
            ("FastStream app", ClientLibrary::FastStream),
        ];
        banners.into_iter().find(|(banner, _)| line.contains(banner)).map(|(_, library)| library)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_has_the_order_of_the_variants() {
        assert!(
            ClientLibrary::ALL
                .iter()
                .enumerate()
                .all(|(index, (library, ..))| *library as usize == index)
        );
    }
}
