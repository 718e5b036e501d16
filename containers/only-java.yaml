# Gives the service connect Apache Kafka's worker, with the connectors and offsets that it has:
# docker compose -f compose.yaml -f containers/only-java.yaml up
services:
  connect:
    image: localhost/klamm-connect
    build: {context: ., dockerfile: Dockerfile.connect}
    command: [/etc/klamm/worker.properties]
    healthcheck: {disable: true}
