version: "3.9"
services:
  api:
    image: shop/api:4
    ulimits:
      nofile: 65_536
