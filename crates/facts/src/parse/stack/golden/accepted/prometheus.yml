version: "3.8"
services:
  prometheus:
    image: prom/prometheus:v2.45.0
    command: ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.retention.time=30d"]
    configs:
      - source: prometheus
        target: /etc/prometheus/prometheus.yml
    user: "65534"
    healthcheck:
      test: ["CMD", "wget", "-q", "--spider", "http://localhost:9090/-/healthy"]
      interval: 30s
      timeout: 5s
      retries: 3
      start_period: 1m30s
  cadvisor:
    image: gcr.io/cadvisor/cadvisor:v0.47.0
    volumes:
      - type: bind
        source: /
        target: /rootfs
        read_only: true
      - type: tmpfs
        target: /tmp
        tmpfs:
          size: 1000000
      - /var/run:/var/run:ro
    deploy:
      mode: global
      resources:
        limits: {cpus: "0.50", memory: 128M}
        reservations: {cpus: '0.1', memory: 64M}
configs:
  prometheus:
    file: ./prometheus.yml
