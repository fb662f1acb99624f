version: "3.9"
services:
  api:
    image: shop/api:4
    deploy:
      x-autoscale: {max: 5}
