version: "3"
services:
  api:
    image: shop/api:4
    init: true
