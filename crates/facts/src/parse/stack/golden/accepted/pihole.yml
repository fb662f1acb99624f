version: "3.9"
services:
  pihole:
    image: pihole/pihole:2024.07.0
    ports:
    - 53:53/tcp
    - 53:53/udp
    dns: [127.0.0.1, 192.0.2.53]
    dns_search: lan.example.com
