version: "3.9"
services:
  api:
    image: shop/api:4
    command: [serve, -v, -v]
    healthcheck:
      test: [CMD, check, -q, -q]
