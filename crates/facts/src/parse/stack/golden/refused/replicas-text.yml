version: "3.7"
services:
  app: {image: a:1, deploy: {replicas: two}}
