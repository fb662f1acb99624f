version: "3.7"
services:
  app:
    image: a:1
    mem_limit: 100m
