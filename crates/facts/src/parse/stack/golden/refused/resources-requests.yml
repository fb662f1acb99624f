version: "3.9"
services:
  api:
    image: shop/api:4
    deploy:
      resources:
        requests: {memory: 64M}
