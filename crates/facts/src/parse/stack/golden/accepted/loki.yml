version: "3.9"
services:
  loki:
    image: grafana/loki:3.1.0
    command: -config.file=/etc/loki/local-config.yaml
  promtail:
    image: grafana/promtail:3.1.0
    volumes: ["/var/log:/var/log:ro"]
    configs:
      - source: promtail
        target: /etc/promtail/config.yml
    deploy:
      mode: global
configs:
  promtail:
    file: ./promtail.yml
    template_driver: golang
