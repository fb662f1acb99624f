version: "3.8"
services:
  app:
    image: a:1
    volumes:
      - source: /a
        target: /b
