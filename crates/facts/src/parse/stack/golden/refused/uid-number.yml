version: "3.9"
services:
  api:
    image: shop/api:4
    configs:
      - {source: site, uid: 101}
configs:
  site: {external: true}
