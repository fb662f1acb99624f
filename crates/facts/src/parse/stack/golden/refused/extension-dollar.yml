version: "3.9"
services:
  api:
    image: shop/api:4
x-note: costs 5$
