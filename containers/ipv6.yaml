# Also publishes all ports on ::1, the other address of localhost. The host needs IPv6:
# docker compose -f compose.yaml -f containers/ipv6.yaml up
services:
  klamm:
    ports:
    - "[::1]:9092:9092"
    - "[::1]:9192:9192"
    - "[::1]:9292:9292"
    - "[::1]:8081:8081"
    - "[::1]:8181:8181"
    - "[::1]:8281:8281"
  connect:
    ports: ["[::1]:8083:8083"]
  console:
    ports: ["[::1]:3030:3030"]
  klamm-mysql:
    ports: ["[::1]:3307:3306"]
  klamm-secure:
    ports: ["[::1]:9094:9094", "[::1]:8082:8082", "[::1]:3031:3031"]
  klamm-java:
    ports: ["[::1]:8084:8083"]
