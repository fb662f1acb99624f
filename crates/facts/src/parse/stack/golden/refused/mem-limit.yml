version: "3.9"
services:
  api:
    image: shop/api:4
    mem_limit: 512m
    cpu_shares: 512
