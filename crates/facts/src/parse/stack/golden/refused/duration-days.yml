version: "3.9"
services:
  api:
    image: shop/api:4
    deploy:
      restart_policy: {window: 1d}
