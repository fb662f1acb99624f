version: "3.9"
services:
  api:
    image: shop/api:4
    environment:
      LEVEL: ${APP_LEVEL-info}
      SUFFIX: ${APP_SUFFIX:-}
      UPSTREAM: ${APP_UPSTREAM:-http://api:80/v1}
