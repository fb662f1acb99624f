version: "3.9"
services:
  api:
    image: shop/api:4
    environment:
      WORKERS: 4
      RATIO: 0.75
      PROXY: ~
      server.port: 8080
