# Services as people write them for the images of Apache Kafka, Confluent and Bitnami. Only `image` is changed.
x-apache: &apache
  image: localhost/klamm-broker
  healthcheck:
    test: /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:19092
    interval: 2s
    retries: 100
x-apache-settings: &apache-settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@apache-1:9093,2@apache-2:9093,3@apache-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
  KAFKA_HEAP_OPTS: -Xmx512m

services:
  apache-1:
    <<: *apache
    ports: [127.0.0.1:21091:9092]
    volumes: [apache-1:/var/lib/kafka/data]
    environment:
      <<: *apache-settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://apache-1:19092,PLAINTEXT_HOST://localhost:21091
  apache-2:
    <<: *apache
    ports: [127.0.0.1:21092:9092]
    volumes: [apache-2:/tmp/kraft-combined-logs]
    environment:
      <<: *apache-settings
      KAFKA_NODE_ID: 2
      KAFKA_LOG_DIRS: /tmp/kraft-combined-logs
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://apache-2:19092,PLAINTEXT_HOST://localhost:21092
  apache-3:
    <<: *apache
    user: "1000"
    ports: [127.0.0.1:21093:9092]
    volumes: [apache-3:/var/lib/kafka]
    environment:
      <<: *apache-settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://apache-3:19092,PLAINTEXT_HOST://localhost:21093

  confluent:
    image: localhost/klamm-broker
    ports: [127.0.0.1:21094:21094]
    volumes: [confluent:/var/lib/kafka/data]
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://confluent:29092,PLAINTEXT_HOST://localhost:21094
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
      KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE: "false"
      KAFKA_JMX_PORT: 9101
    healthcheck:
      test: [CMD, kafka-topics, --bootstrap-server, "confluent:29092", --list]
      interval: 2s
      retries: 100
  set-up:
    image: localhost/klamm-broker
    profiles: [set-up]
    entrypoint: [/bin/bash, -c]
    command:
    - >-
      kafka-topics --bootstrap-server=PLAINTEXT://confluent:29092 --create --if-not-exists --topic made
      --partitions 5 --replication-factor 1 --config cleanup.policy=compact,delete
      && kafka-topics --bootstrap-server confluent:29092 --list

  bitnami:
    image: localhost/klamm-broker
    ports: [127.0.0.1:21095:9094]
    volumes: [bitnami:/bitnami]
    environment:
    - KAFKA_CFG_NODE_ID=0
    - KAFKA_CFG_PROCESS_ROLES=controller,broker
    - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@bitnami:9093
    - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
    - KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094
    - KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092,EXTERNAL://localhost:21095
    - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT
    - KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuv
    - KAFKA_ENABLE_KRAFT=yes
    - ALLOW_PLAINTEXT_LISTENER=yes
    healthcheck:
      test: [CMD-SHELL, "kafka-topics.sh --list --bootstrap-server 127.0.0.1:9092 || exit 1"]
      interval: 2s
      retries: 100

  sasl:
    image: localhost/klamm-broker
    ports: [127.0.0.1:21096:21096]
    volumes: [sasl:/var/lib/kafka/data, ./jaas.conf:/etc/kafka/kafka_server_jaas.conf]
    environment:
      KAFKA_ADVERTISED_LISTENERS: SASL_PLAINTEXT://localhost:21096,PLAINTEXT://localhost:9092
      KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
      KAFKA_OPTS: -Djava.security.auth.login.config=/etc/kafka/kafka_server_jaas.conf
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
    healthcheck:
      test: "nc -z localhost 9092 && ! nc -zv localhost 1 && echo >/dev/tcp/localhost/9092 && klamm topics"
      interval: 2s
      retries: 100

volumes: {apache-1: , apache-2: , apache-3: , confluent: , bitnami: , sasl: }
