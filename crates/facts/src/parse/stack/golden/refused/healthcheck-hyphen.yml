version: "3.9"
services:
  api:
    image: shop/api:4
    healthcheck:
      start-period: 30s
