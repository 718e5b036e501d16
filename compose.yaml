# Three brokers, the schema registry, Kafka Connect and the console, with sample data: docker compose up
#
#                 on this machine          in other containers of this network
#   console       http://localhost:3030
#   brokers       localhost:9092           klamm:19092
#   registry      http://localhost:8081    http://klamm:8081
#   Connect       http://localhost:8083    http://connect:8083
#
# Nothing asks for a login, so the ports are published on the loopback interface only.
name: klamm

services:
  klamm:
    image: localhost/klamm-broker
    pull_policy: never
    build: {context: ., dockerfile: Dockerfile.broker}
    command: [klamm, up, --brokers=3, "--advertise=localhost,klamm"]
    environment:
      KLAMM_UP_NO_CONSOLE: "true"
      KLAMM_UP_SAMPLE_DATA: ${KLAMM_UP_SAMPLE_DATA:-true}
    ports:
    - 127.0.0.1:9092:9092
    - 127.0.0.1:9192:9192
    - 127.0.0.1:9292:9292
    - 127.0.0.1:8081:8081
    volumes: [data:/data]
    healthcheck:
      test: [CMD, klamm, topics, describe, hello]
      interval: 5s
      timeout: 20s
      start_period: 2m
    stop_grace_period: 1m

  connect:
    image: localhost/klamm-connect
    pull_policy: never
    build: {context: ., dockerfile: Dockerfile.connect}
    volumes: ["./containers/worker.properties:/etc/klamm/worker.properties:ro,z"]
    ports: [127.0.0.1:8083:8083]
    depends_on: {klamm: {condition: service_healthy}}

  console:
    image: localhost/klamm-broker
    pull_policy: never
    command: [klamm, console, --listen=0.0.0.0:3030, --name=quickstart]
    environment:
      KLAMM_BOOTSTRAP: klamm:19092,klamm:19192,klamm:19292
      KLAMM_REGISTRY: http://klamm:8081
      KLAMM_CONNECT: http://connect:8083
    ports: [127.0.0.1:3030:3030]
    depends_on: {klamm: {condition: service_healthy}}

volumes:
  data:
