version: "3.9"
services:
  api:
    image: shop/api:4
    volumes: [/cache, "./site:/site:cached", "~/logs:/logs:rw,z"]
