version: "3.9"
services:
  api:
    image: shop/api:4
    ports: ["38412:38412/sctp"]
