version: "3.7"
services:
  a:
    image: a:1
    ports:
      - 80
      - "8080:80"
      - "9000-9002:9000-9002"
      - "127.0.0.1:8001:8001"
      - "6060:6060/udp"
      - "5353:53/tcp"
      - published: 8443
        target: 443
      - published: "8444"
        target: 444
      - "12400-12500:1240"
