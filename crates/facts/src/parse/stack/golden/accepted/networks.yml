version: "3.9"
services:
  a:
    image: a:1
    networks:
      front:
        aliases: [www, api.local]
      back:
  b:
    image: b:1
    networks:
      - back
      - default
networks:
  front:
    driver: overlay
    attachable: true
    driver_opts:
      encrypted: "true"
      com.docker.network.driver.mtu: 1400
    ipam:
      driver: default
      config:
        - subnet: 10.77.0.0/24
  back:
    internal: true
    labels: {a: b}
  default:
    external:
      name: shared
