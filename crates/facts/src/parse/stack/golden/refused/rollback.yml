version: "3.8"
services:
  app:
    image: a:1
    deploy:
      rollback_config: {parallelism: 0, order: stop-first}
      resources: {limits: {pids: 100}}
