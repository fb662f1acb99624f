version: "3.9"
services:
  api:
    image: shop/api:4
    volumes:
      - {type: volume, source: data, target: /data, volume: {subpath: api}}
volumes:
  data:
