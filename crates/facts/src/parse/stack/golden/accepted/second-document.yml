version: "3.9"
services:
  api:
    image: shop/api:4
---
services:
  db:
    image: postgres:16
