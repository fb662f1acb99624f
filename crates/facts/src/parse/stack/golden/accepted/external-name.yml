version: "3.9"
services:
  api:
    image: shop/api:4
    volumes: ["data:/data"]
volumes:
  data:
    external:
      name: shop-data
