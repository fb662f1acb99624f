version: "3.9"
services:
  node-exporter:
    image: prom/node-exporter:v1.8.1
    command:
      - --path.rootfs=/host
      - --collector.filesystem.mount-points-exclude=^/(sys|proc)($$|/)
    volumes: ["/:/host:ro,rslave"]
    networks: [outside]
    deploy:
      mode: global
networks:
  outside:
    external: true
    name: host
