version: "3.7"
services:
  web:
    image: nginx:1
    environment:
      DB_PASSWORD: hunter2
      A: b
