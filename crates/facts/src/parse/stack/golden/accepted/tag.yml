version: "3.7"
services:
  app:
    image: a:1
    environment:
      PIN_TOKEN: !!str 1234
