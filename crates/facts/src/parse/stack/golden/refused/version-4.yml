version: "4"
services:
  api:
    image: shop/api:4
    ports: ["80:80"]
