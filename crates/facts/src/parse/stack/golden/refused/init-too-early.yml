version: "3.6"
services:
  api:
    image: shop/api:4
    init: true
