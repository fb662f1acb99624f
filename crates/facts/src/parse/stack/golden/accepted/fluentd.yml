version: "3.9"
services:
  fluentd:
    image: fluent/fluentd:v1.17
    ports: ["24224:24224"]
  web:
    image: nginx:1.27
    logging:
      driver: fluentd
      options:
        fluentd-async: "true"
        tag: "docker.{{.Name}}"
