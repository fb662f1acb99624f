version: "3.9"
services:
  api:
    image: shop/api:4
    ports:
      - {target: 80, mode: host}
