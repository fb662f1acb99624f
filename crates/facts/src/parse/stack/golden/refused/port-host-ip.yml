version: "3.9"
services:
  api:
    image: shop/api:4
    ports:
      - {target: 80, published: 8080, host_ip: 127.0.0.1}
