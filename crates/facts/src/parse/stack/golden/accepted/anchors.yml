version: "3.9"
x-env: &env
  TZ: Europe/Berlin
  API_TOKEN: &token abcdef
x-deploy: &deploy
  restart_policy: {condition: on-failure, delay: 5s, max_attempts: 3, window: 120s}
  update_config: {parallelism: 1, order: start-first, failure_action: rollback, delay: 10s, monitor: 30s, max_failure_ratio: 0.3}
services:
  a:
    image: app:1
    environment:
      <<: *env
      OTHER_TOKEN: *token
    deploy:
      <<: *deploy
      replicas: 2
  b:
    image: app:1
    environment:
      <<: *env
      KEY: value
    deploy: *deploy
