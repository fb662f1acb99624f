version: "3.7"
services:
  app: {image: a:1, ports: [{target: 80, published: 80, app_protocol: http}]}
