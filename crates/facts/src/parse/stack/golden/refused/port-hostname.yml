version: "3.9"
services:
  api:
    image: shop/api:4
    ports: ["localhost:8080:80"]
