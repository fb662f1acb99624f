version: "3.9"
services:
  api:
    image: shop/api:4
networks:
  default:
    enable_ipv6: true
