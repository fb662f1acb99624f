version: "3.9"
services:
  mariadb:
    image: mariadb:11.4
    environment:
      - MARIADB_ROOT_PASSWORD=hunter2
    healthcheck:
      test: [CMD, healthcheck.sh, --connect]
      retries: 5
    deploy:
      update_config: {failure_action: rollback, max_failure_ratio: .25}
      rollback_config: {parallelism: 0, order: stop-first}
