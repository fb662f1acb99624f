name: demo
services:
  app:
    image: a:1
