version: "3.9"
services:
  api:
    image: shop/api:4
    deploy:
      resources:
        limits: {memory: 512Mi}
