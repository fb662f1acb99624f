version: "3.9"
services:
  api:
    image: shop/api:4
    read_only: ${APP_RO:-true}
    ports:
      - target: 80
        published: ${APP_PORT:-8080}
    healthcheck:
      retries: ${APP_RETRIES:-3}
    ulimits:
      nofile: ${APP_FILES:-4096}
