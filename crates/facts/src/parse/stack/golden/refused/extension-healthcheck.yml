version: "3.9"
services:
  api:
    image: shop/api:4
    healthcheck:
      test: [CMD, /health]
      x-note: slow
