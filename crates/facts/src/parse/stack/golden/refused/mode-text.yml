version: "3.9"
services:
  api:
    image: shop/api:4
    configs:
      - {source: site, mode: "0440"}
configs:
  site: {external: true}
