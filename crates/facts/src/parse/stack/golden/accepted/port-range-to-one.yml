version: "3.8"
services:
  web:
    image: web:1
    ports: ["3000-3005:80", "4000-4001:4002-4003"]
