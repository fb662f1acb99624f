version: "3.7"
services:
  app: {image: a:1}
volumes: {data: {size: 1}}
