version: "3.9"
services:
  api:
    image: shop/api:4
    deploy:
      labels:
        - traefik.enable=true
        - traefik.enable=true
