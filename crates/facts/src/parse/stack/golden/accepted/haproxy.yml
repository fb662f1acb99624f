version: "3.9"
services:
  haproxy:
    image: haproxy:3.0
    dns: 127.0.0.11
    stop_signal: SIGUSR1
    sysctls:
      net.ipv4.ip_unprivileged_port_start: 0
    ports: ["80:80"]
  web:
    image: httpd:2.4
    deploy:
      replicas: 6
      endpoint_mode: dnsrr
