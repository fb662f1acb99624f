version: "3.9"
x-airflow: &airflow
  image: apache/airflow:2.9.3
  user: "${AIRFLOW_UID:-50000}:0"
  environment: &env
    AIRFLOW__CORE__EXECUTOR: CeleryExecutor
services:
  scheduler:
    <<: *airflow
    command: scheduler
  worker:
    <<: *airflow
    command: celery worker
    environment:
      <<: *env
      DUMB_INIT_SETSID: 0
