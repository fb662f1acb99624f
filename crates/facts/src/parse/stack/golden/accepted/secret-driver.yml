version: "3.9"
services:
  api:
    image: shop/api:4
    secrets: [db]
secrets:
  db:
    driver: vault
    driver_opts: {path: shop/db}
