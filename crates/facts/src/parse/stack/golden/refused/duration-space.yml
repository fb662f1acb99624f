version: "3.9"
services:
  api:
    image: shop/api:4
    stop_grace_period: 1m 30s
