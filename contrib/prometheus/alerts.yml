# Alert rules for `kafkarium … --http`, and for kafka_exporter and the JMX exporter, whose names of metrics these are.
# Load them with `rule_files` in prometheus.yml. Each cluster is to have a `job` of its own.
# A rule whose metric an exporter has never had does not fire. alerts_test.yml tests that, and metrics that disappear.
groups:
  - name: kafka
    rules:
      - alert: KafkaMetricsMissing
        # Without metrics, all other alerts end as if the cluster had recovered.
        expr: count by (job) (last_over_time(kafka_brokers[1d])) unless count by (job) (kafka_brokers)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "the metrics of the cluster have disappeared: its state is unknown"

      - alert: KafkaNoBroker
        expr: max by (job) (kafka_brokers) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "no broker answers"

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
        # A JMX exporter ends with its controller, so a count that has disappeared counts too. One that was never there is unknown.
        expr: |
          sum by (job) (kafka_controller_kafkacontroller_activecontrollercount) != 1
          or (
            count by (job) (last_over_time(kafka_controller_kafkacontroller_activecontrollercount[1h]))
            and count by (job) (kafka_brokers)
            unless count by (job) (kafka_controller_kafkacontroller_activecontrollercount)
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "no single controller reports that it is active: without one, no leader can be elected"

      - alert: KafkaUnderReplicated
        expr: sum by (job, topic) (kafka_topic_partition_under_replicated_partition) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.topic }} have replicas that are not in sync"

      - alert: KafkaBrokerLost
        # A broker that was removed is not fenced, which only some exporters report.
        expr: |
          kafka_brokers < max_over_time(kafka_brokers[1h])
          unless on (job) sum by (job) (kafka_controller_kafkacontroller_fencedbrokercount) == 0
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} brokers are up, and there were more within the last hour"

      - alert: KafkaBrokerUnreachable
        # Only `kafkarium attach` reports this.
        expr: max by (job, broker) (kafkarium_broker_unreachable) > 0
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "broker {{ $labels.broker }} does not answer the exporter, although the cluster still lists it"

      - alert: KafkaConsumerLag
        # A lag that becomes unknown, as without a leader, keeps its last value for as long as the group has its offset.
        expr: |
          max by (job, consumergroup, topic) (
            kafka_consumergroup_lag_seconds
            or (last_over_time(kafka_consumergroup_lag_seconds[1h]) and kafka_consumergroup_current_offset)
          ) > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
