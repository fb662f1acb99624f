version: "3.9"
services:
  api:
    image: shop/api:4
    configs:
      - {source: site, target: /site.conf, mode: 0o440}
configs:
  site: {external: true}
