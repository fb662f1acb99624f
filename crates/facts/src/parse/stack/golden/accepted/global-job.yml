version: "3.9"
services:
  api:
    image: shop/api:4
    command: prune
    deploy:
      mode: global-job
      restart_policy: {condition: on-failure, max_attempts: 2}
