version: "3.9"
services:
  api:
    image: shop/api:4
    stop_grace_period: 1h2m3s
    healthcheck:
      interval: 1.5m
      timeout: 2500ms
      start_period: "0"
