# The rules of alerts.yml with metrics that are absent, or disappear: `promtool test rules alerts_test.yml`.
rule_files: [alerts.yml]
tests:
  - name: an exporter that has only the number of brokers raises no alarm
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 3x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: a broker that only the exporter cannot reach is not lost
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 3x9 2x10}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="a",broker="1"}', values: 0x20}
      - {series: 'kafkarium_broker_unreachable{job="a",broker="3"}', values: 0x9 1x10}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KafkaBrokerUnreachable"}', value: 1}

  - name: a controller is active
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 3x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a",broker="1"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: no controller is active
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 3x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a",broker="1"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KafkaNoController"}', value: 1}

  - name: the exporters of the controllers disappear
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 3x20}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a",broker="1"}', values: 1x10 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KafkaNoController"}', value: 1}

  - name: all metrics disappear
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 3x10 stale}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="a",broker="1"}', values: 1x10 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KafkaMetricsMissing"}', value: 1}

  - name: no broker has ever answered
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KafkaNoBroker"}', value: 1}

  - name: a broker dies
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 3x10 2x10}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="a",broker="1"}', values: 0x10 1x10}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KafkaBrokerLost"}', value: 1}

  - name: a broker dies, and fenced brokers are unknown
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 3x10 2x10}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KafkaBrokerLost"}', value: 1}

  - name: a broker is removed
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 3x10 2x10}
      - {series: 'kafka_controller_kafkacontroller_fencedbrokercount{job="a",broker="1"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: a high lag becomes unknown
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 3x20}
      - {series: 'kafka_consumergroup_lag_seconds{job="a",consumergroup="g",topic="t",partition="0"}', values: 400x10 stale}
      - {series: 'kafka_consumergroup_current_offset{job="a",consumergroup="g",topic="t",partition="0"}', values: 7x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KafkaConsumerLag"}', value: 1}

  - name: a group with a high lag is deleted
    interval: 1m
    input_series:
      - {series: 'kafka_brokers{job="a"}', values: 3x20}
      - {series: 'kafka_consumergroup_lag_seconds{job="a",consumergroup="g",topic="t",partition="0"}', values: 400x10 stale}
      - {series: 'kafka_consumergroup_current_offset{job="a",consumergroup="g",topic="t",partition="0"}', values: 7x10 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
