version: "3.9"
services:
  api:
    image: shop/api:4
    ports: ["127.0.0.1::80"]
