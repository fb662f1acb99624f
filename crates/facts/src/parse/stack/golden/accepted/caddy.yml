version: "3.9"
services:
  caddy:
    image: caddy:2.8
    ports:
      - {target: 443, published: 443, protocol: tcp, mode: host}
      - {target: 443, published: 443, protocol: udp, mode: host}
    deploy:
      mode: global
      placement:
        constraints: [node.labels.edge==true]
