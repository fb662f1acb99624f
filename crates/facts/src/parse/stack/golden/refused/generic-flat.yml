version: "3.9"
services:
  api:
    image: shop/api:4
    deploy:
      resources:
        reservations:
          generic_resources: [{kind: gpu, value: 1}]
