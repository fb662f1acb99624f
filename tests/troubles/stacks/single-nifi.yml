# A NiFi without a cluster, which is configured with the variables of the official image.
version: "3.8"
services:
  nifi:
    image: apache/nifi:1.18.0
    ports: ["8080:8080"]
    environment: { NIFI_WEB_HTTP_HOST: localhost, NIFI_WEB_HTTP_PORT: "8080" }
    stop_grace_period: 1s
    deploy: { placement: { constraints: [node.hostname == node1] } }
