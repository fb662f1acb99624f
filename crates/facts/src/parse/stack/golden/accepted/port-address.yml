version: "3.9"
services:
  api:
    image: shop/api:4
    ports: ["127.0.0.1:8080:80", "[::1]:8443:443"]
