version: "3.9"
services:
  api:
    image: shop/api:4
    command: curl -H Host: example.com localhost
