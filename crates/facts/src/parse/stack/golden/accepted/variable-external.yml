version: "3.9"
services:
  api:
    image: shop/api:4
networks:
  default:
    name: ${APP_NET:-edge}
    external: ${APP_EXTERNAL:-true}
