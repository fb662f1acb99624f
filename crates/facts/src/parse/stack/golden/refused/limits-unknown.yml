version: "3.7"
services:
  app:
    image: a:1
    deploy: {resources: {limits: {mem: 2}}}
