version: "3.9"
services:
  api:
    image: shop/api:4
    ports: ["9010-9000:9010-9000"]
