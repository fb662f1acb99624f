version: "3.9"
services:
  api:
    image: shop/api:4
    ports: ["10000-15000:10000-15000/udp"]
