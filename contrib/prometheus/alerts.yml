# Alert rules for `kafkarium … --http`, and for kafka_exporter and the JMX exporter, whose names of metrics these are.
# Load them with `rule_files` in prometheus.yml. Each cluster is to have a `job` of its own.
groups:
  - name: kafka
    rules:
      - alert: KafkaPartitionWithoutLeader
        expr: sum by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions have no leader: nobody can read or write them"

      - alert: KafkaWritesRefused
        expr: sum by (job, broker) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions led by broker {{ $labels.broker }} refuse writes with acks=all: too few replicas are in sync"

      - alert: KafkaNoController
        # A cluster without a controller has no sample of the count, so each job that has brokers is compared with those that have one.
        expr: count by (job) (kafka_brokers) unless sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "there is no active controller: no leader can be elected"

      - alert: KafkaUnderReplicated
        expr: sum by (job, topic) (kafka_topic_partition_under_replicated_partition) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.topic }} have replicas that are not in sync"

      - alert: KafkaBrokerLost
        expr: kafka_brokers < max_over_time(kafka_brokers[1h])
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} brokers are up, and there were more within the last hour"

      - alert: KafkaConsumerLag
        expr: max by (job, consumergroup, topic) (kafka_consumergroup_lag_seconds) > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
