lowercaseOutputName: true
includeObjectNames: ["kafka.connect:connector=*,task=*,*", "kafka.consumer:type=consumer-fetch-manager-metrics,partition=*,*"]
rules:
- pattern: "kafka.connect<type=(.+)-metrics, connector=(.+), task=(.+)><>([a-z-]+)"
  name: kafka_connect_$1_$4
  labels: {connector: "$2", task: "$3"}
- pattern: "kafka.consumer<type=consumer-fetch-manager-metrics, client-id=connector-consumer-(.+)-([0-9]+), topic=(.+), partition=(.+)><>records-lag: "
  name: kafka_connect_sink_task_lag
  labels: {connector: "$1", task: "$2", topic: "$3", partition: "$4"}
