version: "3.8"
x-common: &common
  stop_grace_period: 1s
  configs: [web.sh, api.sh]
services:
  web:
    <<: *common
    image: lab/busybox:1
    command: [sh, /web.sh]
    environment:
      - API_URL=http://api:8080/ # on the overlay
      - DB_URL=http://db:5432/
    networks: [front, back]
    ports:
      - {target: 8081, published: 8000, mode: host}
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1:8081/
      interval: 5s
    deploy:
      endpoint_mode: dnsrr
      placement: {constraints: [node.hostname==node1]}
  api:
    <<: *common
    image: "lab/busybox:1"
    command: [sh, /api.sh]
    environment:
      BIND: 0.0.0.0:8080
      SMTP_HOST: mail.example
      API_TOKEN: made-up
    networks: [back]
    volumes:
      - /srv/data:/data
    deploy:
      endpoint_mode: dnsrr
      replicas: 1
      resources: {reservations: {memory: 128M}}
      placement:
        constraints:
          - node.hostname==node2
  db:
    <<: *common
    image: lab/busybox:1
    command: [sh, -c, 'echo db > /data/index.html; exec httpd -f -h /data -p $$LISTEN']
    environment:
      LISTEN: 0.0.0.0:5432
    networks: [back]
    volumes:
      - rows:/data
    ports:
      - {target: 5432, published: 5432, mode: host}
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1:5432/
      interval: 5s
    deploy:
      endpoint_mode: dnsrr
volumes: {rows: {}}
networks: {front: {}, back: {}}
configs:
  web.sh: {file: web.sh}
  api.sh: {file: api.sh}
