version: "3.3"
services:
  api:
    image: shop/api:4
x-team: shop
