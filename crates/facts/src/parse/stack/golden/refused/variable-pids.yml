version: "3.9"
services:
  api:
    image: shop/api:4
    deploy:
      resources:
        limits:
          pids: ${APP_PIDS:-100}
