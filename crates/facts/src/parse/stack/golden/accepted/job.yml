version: "3.8"
services:
  app:
    image: a:1
    deploy:
      mode: replicated-job
      replicas: 3
