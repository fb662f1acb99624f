version: "3.8"
services:
  app: {image: a:1, ports: [{target: 80, published: "8080-8090"}]}
