version: "3.9"
services:
  api:
    image: shop/api:4
    volumes:
      - {type: tmpfs, target: /tmp, tmpfs: {size: 64m}}
