version: "3.8"
services:
  web:
    image: web:1
    ports: ["3000-3005:3000-3003"]
