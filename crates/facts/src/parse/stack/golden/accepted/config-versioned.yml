version: "3.9"
services:
  api:
    image: shop/api:4
    configs: [site]
configs:
  site:
    name: site-${APP_REVISION:-1}
    file: ./site.conf
    labels: [team=shop]
