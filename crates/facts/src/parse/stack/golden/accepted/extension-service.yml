version: "3.9"
services:
  api:
    image: shop/api:4
    x-owner: {team: shop}
networks:
  default:
    x-note: shared
