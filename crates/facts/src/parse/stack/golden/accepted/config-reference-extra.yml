version: "3.9"
services:
  api:
    image: shop/api:4
    configs:
      - {source: site, read_only: true}
configs:
  site: {external: true}
