version: "3.9"
services:
  api:
    image: shop/api:4
    build:
      context: .
      target: release
      args: {REVISION: 7}
      cache_from: [shop/api]
