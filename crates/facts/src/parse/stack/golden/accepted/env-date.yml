version: "3.9"
services:
  api:
    image: shop/api:4
    environment:
      API_VERSION: 2024-06-01
