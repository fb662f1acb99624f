version: "3.9"
services:
  api:
    image: shop/api:4
    develop:
      watch:
        - {action: sync, path: ./src, target: /src}
