apiVersion: v2
name: klamm
description: The operator of Klamm, a broker that speaks Kafka's protocol
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.30.0-0"
