version: "3.9"
services:
  api:
    image: shop/api:4
networks:
  default:
    attachable: true
    ipam:
      driver: default
      config:
        - subnet: 10.42.0.0/22
