version: "3.9"
services:
  api:
    image: shop/api:4
    ports:
      - ${APP_PORT}:80
