version: "3.9"
services:
  api:
    image: shop/api:4
    ports: ["53:53/TCP", "53:53/UDP"]
